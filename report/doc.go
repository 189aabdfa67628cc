// Package report shows results to people: a run as an HTML page, drawn in the browser by Observable
// Plot, figures as SVG, PDF and PNG by gonum/plot, and tables as CSV. What is in them belongs in the
// packages that measure it.
package report
