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
	err := s.do(ctx, reading, name, func(ctx context.Context) error {
		body, info, header, err := s.client.GetObject(ctx, s.Bucket, s.Prefix+name, options)
		if err == nil {
			defer body.Close()
			_, _ = fmt.Sscanf(header.Get("Content-Range"), "bytes 0-0/%d", &info.Size) // absent if the service ignores Range
		} else if minio.ToErrorResponse(err).Code == minio.InvalidRange { // the object is empty
			info, err = s.client.StatObject(ctx, s.Bucket, s.Prefix+name, minio.StatObjectOptions{})
		}
		o = Object{name, info.Size, info.LastModified}
		return err
	})
	return o, err
}

// Get implements Store.
func (s *s3) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := checkNames(name); err != nil {
		return nil, err
	}
	ctx, cancel := endOnStall(ctx)
	body, info, _, err := s.client.GetObject(ctx, s.Bucket, s.Prefix+name, minio.GetObjectOptions{})
	if err != nil {
		defer cancel(nil)
		return nil, s.explain(ctx, "reading", name, err)
	}
	return &download{store: s, name: name, object: info, ctx: ctx, cancel: cancel, body: body}, nil
}

// download reads an object. If the connection breaks, which services cause when a reader pauses, it asks for the rest.
type download struct {
	store  *s3
	name   string
	object minio.ObjectInfo
	ctx    context.Context
	cancel context.CancelCauseFunc

	body   io.ReadCloser
	start  int64 // where body began
	offset int64 // of the next byte
	err    error // ends the download
}

func (d *download) Read(p []byte) (n int, err error) {
	for n == 0 && len(p) > 0 && d.err == nil {
		if err = d.ctx.Err(); err == nil {
			n, err = d.body.Read(p)
		}
		d.offset += int64(n)
		if err == io.EOF {
			d.err = err
		} else if err != nil {
			d.err = d.store.explain(d.ctx, "reading", d.name, d.resume(err))
		}
	}
	return n, d.err
}

// resume replaces a body that has failed, unless it delivered nothing.
func (d *download) resume(cause error) error {
	if d.offset == d.start || d.ctx.Err() != nil {
		// Do not wrap it: decoders take io.ErrUnexpectedEOF to mean that the object itself is cut short.
		return fmt.Errorf("the connection broke after %d of %d bytes: %v", d.offset, d.object.Size, cause)
	}
	var options minio.GetObjectOptions
	options.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
	body, rest, _, err := d.store.client.GetObject(d.ctx, d.store.Bucket, d.store.Prefix+d.name, options)
	if err != nil {
		return err
	}
	d.body.Close()
	d.body, d.start = body, d.offset
	if rest.ETag != d.object.ETag || rest.Size != d.object.Size-d.offset {
		return errors.New("the connection broke, and the service did not send the rest of the same object")
	}
	return nil
}

func (d *download) Close() error {
	defer d.cancel(nil)
	return d.body.Close()
}
