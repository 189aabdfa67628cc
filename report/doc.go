// Package report presents results that other packages have measured. It writes HTML reports with
// Observable Plot charts, figures in SVG, PDF and PNG with gonum/plot, and CSV tables.
package report
