package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/minio/minio-go/v7"
)

// Stat implements Store. It asks for one byte: HEAD succeeds for an object that cannot be read, and names no cause.
func (s *s3) Stat(ctx context.Context, name string) (o Object, _ error) {
	if err := checkNames(name); err != nil {
		return o, err
	}
	var options minio.GetObjectOptions
	options.Set("Range", "bytes=0-0")
	err := s.do(ctx, reading, name, func() error {
		body, info, header, err := s.client.GetObject(ctx, s.Bucket, s.Prefix+name, options)
		if err == nil {
			defer body.Close()
			_, _ = fmt.Sscanf(header.Get("Content-Range"), "bytes 0-0/%d", &info.Size) // absent if the service ignores Range
		} else if minio.ToErrorResponse(err).Code == minio.InvalidRange { // the object is empty
			info, err = s.client.StatObject(ctx, s.Bucket, s.Prefix+name, minio.StatObjectOptions{})
		}
		o = Object{name, info.Size, info.LastModified, false}
		return err
	})
	return o, err
}

// Get implements Store.
func (s *s3) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := checkNames(name); err != nil {
		return nil, err
	}
	d := &download{store: s, name: name, ctx: ctx}
	if err := s.do(ctx, reading, name, d.open); err != nil {
		return nil, err
	}
	return d, nil
}

// download reads an object. If the connection breaks, which services cause when a reader pauses, it asks for the rest.
type download struct {
	store *s3
	name  string
	ctx   context.Context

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
		if err != nil {
			return err
		}
		n, d.failure = d.ReadCloser.Read(p)
		return unlessProgress(n > 0 || d.failure == io.EOF, d.failure)
	})
	if d.offset += int64(n); d.failure == io.EOF {
		return n, io.EOF
	}
	return n, err
}

// open asks for the object from the offset on.
func (d *download) open() error {
	var options minio.GetObjectOptions
	if d.offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
	}
	body, info, header, err := d.store.client.GetObject(d.ctx, d.store.Bucket, d.store.Prefix+d.name, options)
	if err != nil {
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
