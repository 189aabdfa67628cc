package store

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"strings"

	"gocloud.dev/blob"
	"gocloud.dev/blob/fileblob"

	"github.com/paretopress/paretopress/internal/fault"
)

// A Dialer opens the bucket at a URL without a path. Package cloud has the one for Amazon's and
// Google's, whose clients only programs that take such URLs need to compile.
type Dialer func(context.Context, *url.URL) (*blob.Bucket, error)

func openFolder(dir string) (*blob.Bucket, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	b, err := fileblob.OpenBucket(dir, &fileblob.Options{NoTempDir: true, Metadata: fileblob.MetadataDontWrite})
	if err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	return b, nil
}

// openURL also returns the URL without its parameters.
func openURL(ctx context.Context, ref string, dial Dialer) (*blob.Bucket, string, error) {
	u, err := url.Parse(ref)
	if err != nil || u.Host == "" || u.Scheme != "s3" && u.Scheme != "gs" {
		return nil, "", fault.Job("%q is not a store: want a directory, s3://BUCKET or gs://BUCKET", ref)
	}
	if u.User != nil {
		return nil, "", fault.Job("%s://%s: credentials do not belong in the address of a store; "+
			"set them in environment variables such as AWS_ACCESS_KEY_ID", u.Scheme, u.Host)
	}
	folder := strings.Trim(u.Path, "/")
	u.Path = ""
	b, err := dial(ctx, u)
	u.RawQuery, u.Path = "", folder
	if err != nil {
		return nil, "", explain(err, "open "+u.String())
	}
	if folder != "" {
		b = blob.PrefixedBucket(b, folder+"/")
	}
	return b, u.String(), nil
}
