// Package generaltext holds the text that jobs without one of their own calibrate, search and
// measure on: prose of many kinds, conversations, programs and data, in 15 languages. A language
// model wrote it for this project.
//
// Levels that are calibrated on it do better on other texts than those that are calibrated on a
// book, or on what the model itself writes, which takes a large model hours: see docs/explanation/results.md.
package generaltext

import _ "embed" // of the text

// Text is a file of JSON lines, with a text or messages in each, as package evalworker/corpus reads
// them. It must not be changed.
//
//go:embed general.jsonl
var Text []byte

// Tokens is about how many tokens the text has at least, in the largest vocabularies.
const Tokens = 36000
