// Package payload defines the data that workflows and activities exchange: inputs, results,
// progress, and the status that the command line and the web UI show. Workflow histories store
// these types as JSON, so fields may be added but never removed or renamed.
//
// The workflows themselves are in package workflows.
package payload
