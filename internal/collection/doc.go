// Package collection keeps a folder that is ready for the Hugging Face hub: GGUF files of one model
// in several sizes, an importance file, a README with a picture, and the manifest from which the
// README is derived.
//
//	c, err := collection.Open(folder)
//	c.Recipe = recipe
//	for _, size := range c.Missing(sizes, "") {
//		err = c.Add(measured, fileOfARun, nil)
//	}
//	changed, err := c.Finish()
//
// The manifest is published with the files, so it names no path of this machine. Every step leaves
// a folder that [Open] accepts, wherever a crash ends it. Compressing and measuring belong to runs,
// and the hub's protocol to package hub.
package collection
