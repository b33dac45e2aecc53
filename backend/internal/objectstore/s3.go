package objectstore

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"holdfast/conf"
)

const (
	amazonEndpoint = "https://s3.amazonaws.com"
	attempts       = 3    // of one request, within about a second
	deleteBatch    = 1000 // the most that S3 deletes in one request
)

// s3 is a Store in a bucket.
type s3 struct {
	client *minio.Core
	conf.BackupLocation
	partSize int64 // larger objects are uploaded in parts
}

func newS3(location conf.BackupLocation, credentials string, network http.RoundTripper) (Store, error) {
	scheme, host, _ := strings.Cut(location.Endpoint, "://")
	client, err := minio.NewCore(host, &minio.Options{
		Creds: keysFrom(credentials), Secure: scheme == "https", Transport: transport{network},
		Region: location.Region, BucketLookup: bucketLookup(location.PathStyle), MaxRetries: attempts,
	})
	if err != nil {
		return nil, fmt.Errorf("endpoint %s: %w", location.Endpoint, err)
	}
	client.SetS3EnableDualstack(strings.Contains(host, ".dualstack.")) // use the same hosts as Amazon's own tools
	return &s3{client, location, leastPartSize}, nil
}

// completeFromEnvironment takes what the URL leaves open from the variables that Amazon's tools read.
func completeFromEnvironment(l *conf.BackupLocation) error {
	l.Region = cmp.Or(l.Region, variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"))
	for _, name := range []string{"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"} {
		if l.Endpoint != "" || variable(name) == "" {
			continue
		}
		if err := l.SetEndpoint(variable(name)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	l.Endpoint = cmp.Or(l.Endpoint, amazonEndpoint)
	return nil
}

// variable returns an environment variable, without the byte-order mark and line end of a file that it was filled from.
func variable(name string) string { return strings.TrimSpace(conf.DecodeText([]byte(os.Getenv(name)))) }

func bucketLookup(pathStyle *bool) minio.BucketLookupType {
	switch {
	case pathStyle == nil:
		return minio.BucketLookupAuto
	case *pathStyle:
		return minio.BucketLookupPath
	}
	return minio.BucketLookupDNS
}

// do runs one operation, and explains its error. The operation ends when one of its requests stalls.
func (s *s3) do(ctx context.Context, verb, name string, operation func(context.Context) error) error {
	ctx, cancel := endOnStall(ctx)
	defer cancel(nil)
	return s.explain(ctx, verb, name, operation(ctx))
}

// List implements Store.
func (s *s3) List(ctx context.Context, dir string) ([]Object, error) { return s.list(ctx, dir, true) }

// Entries implements Store.
func (s *s3) Entries(ctx context.Context, dir string) (names []string, _ error) {
	objects, err := s.list(ctx, dir, false)
	for _, o := range objects { // some services ignore the delimiter, and list everything below dir
		names = append(names, strings.SplitAfter(strings.TrimPrefix(o.Name[len(dir):], "/"), "/")[0])
	}
	return slices.Compact(names), err
}

func (s *s3) list(ctx context.Context, dir string, recursive bool) ([]Object, error) {
	prefix, err := listPrefix(dir)
	if err != nil {
		return nil, err
	}
	var objects []Object
	err = s.do(ctx, "listing", prefix, func(ctx context.Context) error {
		options := minio.ListObjectsOptions{Prefix: s.Prefix + prefix, Recursive: recursive, FetchOwner: new(false)}
		for o := range s.client.ListObjectsIter(ctx, s.Bucket, options) {
			if o.Err != nil {
				return o.Err
			}
			rest, ok := strings.CutPrefix(o.Key, options.Prefix)
			if ok && (validName(rest) || !recursive && validName(strings.TrimSuffix(rest, "/"))) { // consoles create "folder/"
				objects = append(objects, Object{prefix + rest, o.Size, o.LastModified})
			}
		}
		return ctx.Err() // the iterator ends early without an error when its context does
	})
	if err != nil {
		return nil, err
	}
	sortByName(objects)
	return objects, nil
}

// Delete implements Store.
func (s *s3) Delete(ctx context.Context, names ...string) error {
	if err := checkNames(names...); err != nil {
		return err
	}
	ctx, cancel := endOnStall(ctx)
	defer cancel(nil)
	for batch := range slices.Chunk(names, deleteBatch) {
		if len(batch) > 1 && s.deleteTogether(ctx, batch) {
			continue
		}
		// Either the service has no batches, or the single requests show which object fails and why.
		for _, name := range batch {
			if err := s.deleteOne(ctx, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// deleteTogether reports whether one request has deleted all the objects.
func (s *s3) deleteTogether(ctx context.Context, names []string) bool {
	objects := make([]minio.ObjectInfo, len(names))
	for i, name := range names {
		objects[i].Key = s.Prefix + name
	}
	results, err := s.client.RemoveObjectsWithIter(ctx, s.Bucket, slices.Values(objects), minio.RemoveObjectsOptions{})
	if err != nil {
		return false
	}
	deleted := 0
	for result := range results {
		if result.Err != nil {
			return false
		}
		deleted++
	}
	return deleted == len(names)
}

func (s *s3) deleteOne(ctx context.Context, name string) error {
	return unlessMissing(s.do(ctx, "deleting", name, func(ctx context.Context) error {
		return s.client.RemoveObject(ctx, s.Bucket, s.Prefix+name, minio.RemoveObjectOptions{})
	}))
}
