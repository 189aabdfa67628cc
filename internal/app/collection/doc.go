// Package collection maintains a directory that is ready for upload to the Hugging Face Hub. It
// holds GGUF files of one model in several sizes, an importance matrix, a README with a chart, and
// the manifest from which the README is generated.
//
//	c, err := collection.Open(folder)
//	c.Recipe = recipe
//	for _, size := range c.Missing(sizes, "") {
//		err = c.Add(measured, fileOfARun, nil)
//	}
//	changed, err := c.Finish()
//
// The manifest is published with the files, so it names no path of this machine. Every step leaves
// a directory that [Open] accepts, wherever a crash ends it. Compressing and measuring belong to
// runs, and the Hub's protocol to package hub.
package collection
