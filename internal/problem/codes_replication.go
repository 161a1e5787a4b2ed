package problem

// ReplicationUnprotected says that a replica's connection is not encrypted, or its source not verified.
const ReplicationUnprotected Code = "database-replication-unprotected"
