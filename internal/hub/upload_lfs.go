package hub

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"time"
)

// Large files go by Git LFS: https://github.com/git-lfs/git-lfs/blob/main/docs/api/batch.md
// The transfer "multipart" is the hub's own. The header of its action has chunk_size and a signed
// address for each part, by number, and its href takes the parts' entity tags at the end.

// lfsAction is a request that the hub asks for.
type lfsAction struct {
	Href   string         `json:"href"`
	Header map[string]any `json:"header"`
}

// transfer is the way of one large file into the hub's storage.
type transfer struct {
	parts     []string // signed addresses, in order
	partBytes int64    // of every part but the last
	finish    string   // address that joins the parts; empty: the file goes in one piece
	verify    string   // address that confirms its arrival; empty: none
	tags      []string // entity tags of the parts that have arrived
}

// sendLarge sends a file to the storage for large files, and reports whether the hub lacked it.
// After a cut connection it goes on with the part that was cut.
func (u upload) sendLarge(ctx context.Context, f *localFile) (sent bool, err error) {
	var t *transfer
	most := 0 // parts that one transfer has delivered; starting again and again is no progress
	u.progress.File = f.Name
	err = u.retry(ctx, maxTries, func() (progress bool, err error) {
		if t == nil { // asked for only now, since the addresses expire
			if t, err = u.batch(ctx, f); t == nil {
				return false, err
			}
			if err := f.verify(ctx); err != nil {
				return false, err
			}
			sent = true
		}
		err = u.sendParts(ctx, f, t)
		progress, most = len(t.tags) > most, max(most, len(t.tags))
		if errors.As(err, new(statusError)) { // an address has expired, and the hub gives new ones
			t, err = nil, temporaryError{error: errors.New(err.Error())}
		}
		return progress, err
	})
	if err != nil || t == nil || t.verify == "" {
		return sent, err
	}
	return sent, u.call(ctx, t.verify, jsonType, nil, map[string]any{"oid": f.SHA256, "size": f.size})
}

// batch asks the hub where a file is to go. It returns nil if the hub has the content.
func (u upload) batch(ctx context.Context, f *localFile) (*transfer, error) {
	var answer struct {
		Objects []struct {
			ID      string                `json:"oid"`
			Actions map[string]*lfsAction `json:"actions"`
			Error   *struct{ Message string }
		} `json:"objects"`
	}
	err := u.post(ctx, fmt.Sprintf("%s/%s.git/info/lfs/objects/batch", u.endpoint, u.ref.Repo()), lfsType, true, &answer, map[string]any{
		"operation": "upload", "transfers": []string{"basic", "multipart"}, "hash_algo": "sha256",
		"ref": map[string]any{"name": mainBranch}, "objects": []any{map[string]any{"oid": f.SHA256, "size": f.size}},
	})
	if err != nil {
		return nil, err
	}
	if len(answer.Objects) != 1 || answer.Objects[0].ID != f.SHA256 {
		return nil, permanentf("%s sent an invalid Hub response: it does not say where the file is to go", u.host)
	}
	object := answer.Objects[0]
	if object.Error != nil {
		return nil, permanentf("%s refuses the file (%.300s)", u.host, object.Error.Message)
	}
	action := object.Actions["upload"]
	if action == nil {
		return nil, nil
	}
	action.Href = u.throughEndpoint(action.Href)
	t, ok := newTransfer(action, f.size)
	if !ok {
		return nil, permanentf("%s sent an invalid Hub response: its parts do not add up to %d bytes", u.host, f.size)
	}
	if verify := object.Actions["verify"]; verify != nil {
		t.verify = u.throughEndpoint(verify.Href)
	}
	return t, nil
}

// newTransfer reads the action that uploads size bytes. ok is false if it is malformed.
func newTransfer(action *lfsAction, size int64) (t *transfer, ok bool) {
	t = &transfer{finish: action.Href}
	switch chunk := action.Header["chunk_size"].(type) {
	case nil:
		return &transfer{parts: []string{action.Href}, partBytes: size}, true
	case float64:
		t.partBytes = int64(chunk)
	case string:
		t.partBytes, _ = strconv.ParseInt(chunk, 10, 64) // 0 if it is no number
	}
	addresses := map[int]string{}
	for key, value := range action.Header {
		if n, err := strconv.Atoi(key); err == nil { // with or without leading zeros
			addresses[n], _ = value.(string)
		}
	}
	for n := 1; addresses[n] != ""; n++ {
		t.parts = append(t.parts, addresses[n])
	}
	return t, t.partBytes > 0 && int64(len(t.parts)) == (size-1)/t.partBytes+1
}

// sendParts sends the parts that have not arrived yet, and has them joined.
func (u upload) sendParts(ctx context.Context, f *localFile, t *transfer) error {
	file, err := os.Open(f.Path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // opened for reading only
	for i := len(t.tags); i < len(t.parts); i++ {
		from := int64(i) * t.partBytes
		tag, err := u.put(ctx, t.parts[i], file, from, min(t.partBytes, f.size-from))
		if err != nil {
			return err
		}
		if tag == "" && t.finish != "" {
			return permanentf("the storage of %s gives no ETag for part %d", u.host, i+1)
		}
		t.tags = append(t.tags, tag)
	}
	if t.finish == "" {
		return nil
	}
	var parts []map[string]any
	for i, tag := range t.tags {
		parts = append(parts, map[string]any{"partNumber": i + 1, "etag": tag})
	}
	return u.post(ctx, t.finish, lfsType, false, nil, map[string]any{"oid": f.SHA256, "parts": parts})
}

// errNotReading cancels a request whose body the server has stopped taking.
var errNotReading = errors.New("the server stopped receiving")

// put sends n bytes of a file, from an offset, to a signed address and returns their entity tag.
// The signature is all the authorization that the request has.
func (u upload) put(ctx context.Context, at string, file io.ReaderAt, from, n int64) (tag string, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(u.stall, func() { cancel(errNotReading) })
	defer watchdog.Stop()
	before := u.progress
	body := func() (io.ReadCloser, error) {
		now := before // the transport reads in a goroutine of its own
		now.Done += from
		return io.NopCloser(watchedReader{io.NewSectionReader(file, from, n), func(read int) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			watchdog.Reset(u.stall)
			now.Done += int64(read)
			u.report(now)
			return nil
		}}), nil
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, at, nil)
	if err != nil {
		return "", u.badAddress()
	}
	req.ContentLength, req.GetBody = n, body
	if req.Body, err = body(); err != nil {
		return "", err
	}
	header, _, err := u.exchange(req)
	return header.Get("ETag"), err
}
