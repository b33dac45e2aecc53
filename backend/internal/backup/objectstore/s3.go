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
	deleteBatch    = 1000 // the most that S3 deletes in one request
	maxRefusals    = 100  // after so many, the rest of a batch is presumed to be locked too
)

// s3 is a Store in a bucket.
type s3 struct {
	client *minio.Core
	conf.BackupLocation
	retrier
	partSize int64 // larger objects are uploaded in parts
}

func newS3(location conf.BackupLocation, credentials string, network *http.Transport) (Store, error) {
	s := &s3{BackupLocation: location, retrier: retrier{patience: nodePatience}, partSize: leastPartSize}
	watched := &transport{caFile: location.CAFile, answered: &s.answered}
	watched.network.Store(network)
	scheme, host, _ := strings.Cut(location.Endpoint, "://")
	client, err := minio.NewCore(host, &minio.Options{
		Creds: keysFrom(credentials), Secure: scheme == "https", Transport: watched,
		Region: location.Region, BucketLookup: bucketLookup(location.PathStyle), MaxRetries: 1, // one attempt
	})
	if err != nil {
		return nil, fmt.Errorf("endpoint %s: %w", location.Endpoint, err)
	}
	client.SetS3EnableDualstack(strings.Contains(host, ".dualstack.")) // use the same hosts as Amazon's own tools
	s.client = client
	return s, nil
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

func (s *s3) list(ctx context.Context, dir string, recursive bool) (objects []Object, _ error) {
	prefix, err := listPrefix(dir)
	if err != nil {
		return nil, err
	}
	options := minio.ListObjectsOptions{Prefix: s.Prefix + prefix, Recursive: recursive, FetchOwner: new(false)}
	listRest := func() error {
		for o := range s.client.ListObjectsIter(ctx, s.Bucket, options) {
			if o.Err != nil {
				return o.Err
			}
			options.StartAfter = o.Key
			rest, ok := strings.CutPrefix(o.Key, options.Prefix)
			if ok && (validName(rest) || !recursive && validName(strings.TrimSuffix(rest, "/"))) { // consoles create "folder/"
				cold := o.StorageClass == "GLACIER" || o.StorageClass == "DEEP_ARCHIVE"
				objects = append(objects, Object{prefix + rest, o.Size, o.LastModified, cold})
			}
		}
		return ctx.Err() // the iterator ends early without an error when its context does
	}
	for reached := ""; ; reached = options.StartAfter { // progress earns another wait
		if err := s.retry(ctx, s.wait, listRest); err == nil {
			break
		} else if options.StartAfter <= reached {
			return nil, s.explain(ctx, "listing", prefix, err)
		}
	}
	slices.SortFunc(objects, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return slices.Compact(objects), nil
}

// Delete implements Store.
func (s *s3) Delete(ctx context.Context, names ...string) (refused error) {
	if err := checkNames(names...); err != nil {
		return err
	}
	for batch := range slices.Chunk(names, deleteBatch) {
		refusals := 0
		for _, name := range s.deleteTogether(ctx, batch) {
			err := s.retry(ctx, s.wait, func() error {
				return s.client.RemoveObject(ctx, s.Bucket, s.Prefix+name, minio.RemoveObjectOptions{})
			})
			if err == nil || missing(err) {
				continue
			}
			refused = cmp.Or(refused, s.explain(ctx, "deleting", name, err))
			refusals++
			if throttled(err) || !is[minio.ErrorResponse](err) { // the others would fail too
				return refused
			} else if refusals == maxRefusals {
				break
			}
		}
	}
	return refused
}

// deleteTogether makes one request, and returns the names that are left for single ones. Some services have no
// batches, and some refuse a whole batch for one locked object.
func (s *s3) deleteTogether(ctx context.Context, names []string) (left []string) {
	objects := make([]minio.ObjectInfo, len(names))
	for i, name := range names {
		objects[i].Key = s.Prefix + name
	}
	results, err := s.client.RemoveObjectsWithIter(ctx, s.Bucket, slices.Values(objects), minio.RemoveObjectsOptions{})
	if err != nil || len(names) == 1 {
		return names
	}
	deleted := map[string]bool{}
	for result := range results {
		if refusal := minio.ToErrorResponse(result.Err); result.Err != nil && (refusal.Code == "" || refusal.StatusCode != 0) {
			break // not an entry of a reply: for Google, the client sends a request for each name
		}
		deleted[result.ObjectName] = result.Err == nil
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return deleted[s.Prefix+name] })
}
