package gguf

// ParseStart returns the metadata keys that lie completely within the first bytes of a GGUF file.
// The result has no tensors. It has no keys either if data is not the start of such a file.
func ParseStart(data []byte) *File {
	g, r := &File{values: map[string]value{}}, &reader{data: data}
	magic, version := string(r.take(4, "magic")), r.u32("version")
	if magic == "GGUF" && (version == 2 || version == 3) {
		r.u64("number of tensors")
		_ = g.readMetadata(r, r.u64("number of metadata keys")) // the data may end anywhere
	}
	return g
}
