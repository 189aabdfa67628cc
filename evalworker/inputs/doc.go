// Package inputs opens a job's model, text data and importance matrix. It validates them before any
// work begins, plans the run, and detects whether they have changed when the run is resumed.
//
// To add a kind of input, write a file like imatrix.go and add a field for its digest to
// [rundir.Prepared].
package inputs
