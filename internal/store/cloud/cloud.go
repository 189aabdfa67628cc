// Package cloud opens the buckets of S3 and Google Cloud Storage for package store.
package cloud

import (
	"context"
	"errors"
	"net/url"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"gocloud.dev/blob"
	_ "gocloud.dev/blob/gcsblob" // gs://
	_ "gocloud.dev/blob/s3blob"  // s3://

	"github.com/paretopress/paretopress/internal/fault"
)

// Dial opens the bucket at an s3 or gs URL, with the settings that its service needs. The URL or
// the settings of the AWS tools may name the endpoint of another S3 service than Amazon's. Such a
// service may refuse uploads with the SDK's checksums and sends none, about which the SDK warns for
// each object. Its region is only a part of the signature, and most take any.
func Dial(ctx context.Context, u *url.URL) (*blob.Bucket, error) {
	b, err := blob.OpenBucket(ctx, u.String())
	var client *s3.Client
	if err != nil || !b.As(&client) {
		return b, err
	}
	q, o := u.Query(), client.Options()
	if !q.Has("endpoint") && o.BaseEndpoint == nil {
		if o.Region == "" {
			return nil, errors.Join(fault.Job("no region: set AWS_REGION, or end the address with ?region=R"), b.Close())
		}
		return b, nil
	}
	for _, name := range []string{"request_checksum_calculation", "response_checksum_validation"} {
		if !q.Has(name) && os.Getenv("AWS_"+strings.ToUpper(name)) == "" {
			q.Set(name, "when_required")
		}
	}
	if o.Region == "" {
		q.Set("region", "us-east-1")
	}
	if err := b.Close(); err != nil {
		return nil, err
	}
	adapted := *u
	adapted.RawQuery = q.Encode()
	return blob.OpenBucket(ctx, adapted.String())
}
