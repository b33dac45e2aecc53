package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// Stat implements Store. It asks for one byte: HEAD succeeds for an object that cannot be read, and names no cause.
func (s *s3) Stat(ctx context.Context, name string) error { return closed(s.get(ctx, name, "0")) }

// Get implements Store.
func (s *s3) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	return s.get(ctx, name, "")
}

func (s *s3) get(ctx context.Context, name, last string) (io.ReadCloser, error) {
	d := &download{store: s, name: name, ctx: ctx, last: last}
	if err := checkNames(name); err != nil {
		return nil, err
	} else if err := s.do(ctx, reading, name, d.open); err != nil {
		return nil, err
	}
	return d, nil
}

// download reads an object. If the connection breaks, which services cause when a reader pauses, it asks for the rest.
type download struct {
	store *s3
	name  string
	ctx   context.Context
	last  string // the offset of the last byte to ask for; empty for all

	io.ReadCloser        // the latest reply
	failure       error  // of its last read
	etag          string // of the object
	offset        int64  // of the next byte
}

func (d *download) Read(p []byte) (n int, err error) {
	err = d.store.do(d.ctx, reading, d.name, func() (err error) {
		if err = d.ctx.Err(); err == nil && d.failure != nil && d.failure != io.EOF {
			d.Close()
			err = d.open()
		}
		if err == nil {
			if n, d.failure = d.ReadCloser.Read(p); n == 0 && d.failure != io.EOF {
				err = d.failure
			}
		}
		return err
	})
	if d.offset += int64(n); d.failure == io.EOF {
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
	if d.ReadCloser = body; d.offset > 0 && info.ETag != d.etag {
		return errors.New("the connection broke, and the service did not send the rest of the same object")
	}
	if d.etag = info.ETag; header.Get("Content-Range") == "" { // the reply begins with the first byte
		_, err = io.CopyN(io.Discard, body, d.offset)
	}
	return err
}
