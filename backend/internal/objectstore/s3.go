package objectstore

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"holdfast/conf"
)

const (
	amazonEndpoint = "https://s3.amazonaws.com"
	deleteBatch    = 1000 // the most that S3 deletes in one request
)

// s3 is a Store in a bucket.
type s3 struct {
	client *minio.Core
	conf.BackupLocation
	retrier
	wait     time.Duration // for how long a request is repeated
	partSize int64         // larger objects are uploaded in parts
}

func newS3(location conf.BackupLocation, credentials string, network *http.Transport) (Store, error) {
	s := &s3{BackupLocation: location, wait: briefWait, partSize: leastPartSize}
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

// do repeats a request as needed, and explains its error.
func (s *s3) do(ctx context.Context, verb, name string, request func() error) error {
	return s.explain(ctx, verb, name, s.retry(ctx, s.wait, request))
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
	options := minio.ListObjectsOptions{Prefix: s.Prefix + prefix, Recursive: recursive, FetchOwner: new(false)}
	for more := true; more && err == nil; {
		start := options.StartAfter
		err = s.do(ctx, "listing", prefix, func() error {
			for o := range s.client.ListObjectsIter(ctx, s.Bucket, options) {
				if o.Err != nil && options.StartAfter > start {
					return nil // after progress, the request for the rest has its own time
				} else if o.Err != nil {
					return o.Err
				}
				options.StartAfter = o.Key
				rest, ok := strings.CutPrefix(o.Key, options.Prefix)
				if ok && (validName(rest) || !recursive && validName(strings.TrimSuffix(rest, "/"))) { // consoles create "folder/"
					cold := o.StorageClass == "GLACIER" || o.StorageClass == "DEEP_ARCHIVE"
					objects = append(objects, Object{prefix + rest, o.Size, o.LastModified, cold})
				}
			}
			more = false
			return ctx.Err() // the iterator ends early without an error when its context does
		})
	}
	if err != nil {
		return nil, err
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
		batch = s.deleteTogether(ctx, batch)
		// Locked objects come in long runs. The steps over them are random, so that no other object stays for good.
		for i, run := 0, 0; i < len(batch); i += 1 + rand.N(1+run*run/8) {
			err := s.retry(ctx, s.wait, func() error {
				return s.client.RemoveObject(ctx, s.Bucket, s.Prefix+batch[i], minio.RemoveObjectOptions{})
			})
			switch explained := unlessMissing(s.explain(ctx, "deleting", batch[i], err)); {
			case explained == nil:
				run = 0
			case minio.ToErrorResponse(err).StatusCode/100 == 4:
				refused, run = cmp.Or(refused, explained), run+1
			default:
				return explained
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
