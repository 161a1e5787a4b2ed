package problem

// MoreProblems says that a node has found more problems than it can publish.
const MoreProblems Code = "more-problems"
