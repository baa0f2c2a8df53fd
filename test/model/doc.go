// Package model searches for a receipt that is not true.
//
// model_test.go says what each credential rests on, and shares no code with the server. The search draws actions, sends
// them to a real node, and tells the model. After each complete receipt it tries every credential everywhere. What the
// model has ended must be refused, and all else must work.
//
// To teach it a route, add an action to one of the files named actions_*_test.go, and a rule to the model.
package model
