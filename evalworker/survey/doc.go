// Package survey supports the command "paretopress bank survey". It chooses the modules and
// compression levels to examine, and sums their estimated KL costs by kind of module. Runs do not
// use it.
package survey
