package hub

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"strings"

	"github.com/paretopress/paretopress/internal/purpose"
)

// ggufStartBytes is how much of a GGUF file is read to learn its purpose. Converters write the keys
// of the architecture before the vocabulary, within the first few kilobytes.
const ggufStartBytes = 256 << 10

// checkPurpose refuses a model that does not generate text, before its weights are downloaded.
func (f *fetch) checkPurpose(ctx context.Context, l listing) error {
	if f.CheckConfig == nil {
		return nil
	}
	var refusal, failure error
	if f.ref.File != "" {
		refusal = purpose.CheckGGUFStart(f.ggufStart(ctx, l))
	} else {
		refusal = purpose.CheckFiles(f.ref.Name, func(name string) (data []byte) {
			if failure != nil || !l.has(name) {
				return nil
			}
			if failure = f.downloadAll(ctx, l.Commit, []string{name}); failure == nil {
				data, failure = os.ReadFile(f.snapshotPath(l.Commit, name))
			}
			return data
		})
	}
	if refusal != nil {
		return permanentError{refusal}
	}
	return failure
}

// ggufStart returns the first bytes of the GGUF file that is about to be downloaded, if there is
// one. Failures are left to the download, since the whole file is checked again when it is opened.
func (f *fetch) ggufStart(ctx context.Context, l listing) []byte {
	name := fileParts(f.ref.File)[0]
	if !strings.EqualFold(path.Ext(name), ".gguf") || !l.has(name) || exists(f.snapshotPath(l.Commit, name)) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, f.stall)
	defer cancel()
	resp, err := f.send(ctx, http.MethodGet, f.fileURL(l.Commit, name), name, fmt.Sprintf("0-%d", ggufStartBytes-1))
	if err != nil {
		return nil
	}
	defer func() { _ = resp.Body.Close() }()
	data, _ := io.ReadAll(io.LimitReader(resp.Body, ggufStartBytes))
	return data
}
