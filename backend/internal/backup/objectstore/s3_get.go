package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
)

// Stat implements Store. It asks for one byte: HEAD succeeds for an object that cannot be read, and names no cause.
func (s *s3) Stat(ctx context.Context, name string) error { return closed(s.get(ctx, name, "0")) }

// Get implements Store.
func (s *s3) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	return s.get(ctx, name, "")
}

func (s *s3) get(ctx context.Context, name, last string) (io.ReadCloser, error) {
	if err := checkNames(name); err != nil {
		return nil, err
	}
	d := &download{store: s, name: name, ctx: ctx, last: last}
	if err := s.read(ctx, name, d.open); err != nil {
		return nil, err
	}
	return d, nil
}

// read repeats a request for an object. The object is unreadable if the service withholds it, or if it keeps failing
// although the service works after each attempt.
func (s *s3) read(ctx context.Context, name string, request func() error) error {
	unreadable := true
	err := s.repeat(ctx, request, func(err error) time.Duration {
		limit := s.limit(err, s.wait)
		if missing(err) || withheld(err) {
			unreadable = withheld(err)
			return limit
		}
		unreadable = unreadable && s.works(ctx)
		switch {
		case !unreadable:
			return limit
		case throttled(err): // MinIO also says so of an object whose disks are lost
			return max(limit, s.objectWait)
		}
		return s.objectWait
	})
	err = s.explain(ctx, "reading", name, err)
	if err != nil && unreadable && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return err
}

// works reports whether the service answers properly for an object that does not exist.
func (s *s3) works(ctx context.Context) bool {
	body, _, _, err := s.client.GetObject(ctx, s.Bucket, s.Prefix+".absent", minio.GetObjectOptions{})
	err = closed(body, err)
	return missing(err) || minio.ToErrorResponse(err).Code == "AccessDenied" // for keys that may list only a prefix
}

// download reads an object. If the connection breaks, which services cause when a reader pauses, it asks for the rest.
type download struct {
	store *s3
	name  string
	ctx   context.Context
	last  string // the offset of the last byte to ask for; empty for all

	io.ReadCloser        // the latest reply
	broken        bool   // a read of it has failed
	etag          string // of the object
	offset        int64  // of the next byte
}

func (d *download) Read(p []byte) (n int, end error) {
	err := d.store.read(d.ctx, d.name, func() error {
		if d.broken || d.ctx.Err() != nil { // the reply's buffer would outlast the context
			d.Close()
			if err := d.open(); err != nil {
				return err
			}
		}
		n, end = d.ReadCloser.Read(p)
		d.offset += int64(n)
		d.broken = end != nil && end != io.EOF
		if d.broken && n == 0 {
			return end
		}
		return nil
	})
	if end == io.EOF {
		return n, io.EOF
	}
	return n, err
}

// open asks for the object from the offset on.
func (d *download) open() error {
	var options minio.GetObjectOptions
	if d.offset > 0 || d.last != "" {
		options.Set("Range", fmt.Sprintf("bytes=%d-%s", d.offset, d.last))
	}
	body, info, header, err := d.store.client.GetObject(d.ctx, d.store.Bucket, d.store.Prefix+d.name, options)
	if d.offset == 0 && minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable { // the object is empty
		body = http.NoBody
	} else if err != nil {
		return err
	}
	d.ReadCloser = body
	if d.offset > 0 && info.ETag != d.etag {
		return errors.New("the connection broke, and the service did not send the rest of the same object")
	}
	d.etag = info.ETag
	if header.Get("Content-Range") == "" { // the reply begins with the first byte
		_, err = io.CopyN(io.Discard, body, d.offset)
	}
	return err
}
