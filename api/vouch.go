package api

// VouchRequest is an operator's word that the node's replica has the same data as the writer.
type VouchRequest struct {
	Group    string `json:"group"`
	Operator string `json:"operator"`
}
