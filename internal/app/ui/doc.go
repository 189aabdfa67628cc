// Package ui shows what a job does: messages, progress bars, and tables of a front. It decides
// nothing. Package summary prints how a job has ended.
package ui
