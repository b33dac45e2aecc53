package objectstore

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// An upload reads its body twice, to hash it and to send it, and so holds no part in memory. Its one hash is
// Content-MD5: every service checks it, buckets with object lock require it, and the signature covers it. Not all
// services accept the cheaper CRC headers.
//
// The library's own multipart upload does not fit: with Content-MD5 it buffers each part, and it waits up to a minute
// for a stalled service before it returns the error.

const (
	leastPartSize = 32 << 20
	maxParts      = 10_000
	// abortTimeout bounds the removal of the parts of a failed upload, which also runs after its context has ended.
	abortTimeout = 2 * time.Second
)

// Put implements Store.
func (s *s3) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if err := checkNames(name); err != nil {
		return err
	}
	put, content := s.putWhole, io.NewSectionReader(body, 0, size)
	if size > s.partSize {
		put = s.putInParts
	}
	err := put(ctx, s.Prefix+name, content)
	// After a lost reply, a bucket that overwrites nothing refuses the repetition, and any has forgotten the parts.
	if minio.ToErrorResponse(err).StatusCode/100 == 4 && s.holds(ctx, name, content) {
		return nil
	}
	return s.explain(ctx, "writing to", "", err) // the object's long name would hide the cause in holdfast status
}

// holds reports whether an object has the given content. It reads the object, because an ETag need not be a checksum.
func (s *s3) holds(ctx context.Context, name string, content *io.SectionReader) bool {
	stored, err := s.Get(ctx, name)
	if err != nil {
		return false
	}
	defer stored.Close()
	got, want := sha256.New(), sha256.New()
	_, err = io.Copy(got, io.LimitReader(stored, content.Size()+1))
	return err == nil && copyBody(ctx, want, content) == nil && bytes.Equal(got.Sum(nil), want.Sum(nil))
}

// putOptions asks for the encryption that the URL names.
func (s *s3) putOptions() minio.PutObjectOptions {
	kms, _ := encrypt.NewSSEKMS(s.KMSKeyID, nil) // fails only for an encryption context
	kinds := map[string]encrypt.ServerSide{"AES256": encrypt.NewSSE(), "aws:kms": kms}
	return minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: kinds[s.SSE]}
}

func (s *s3) putWhole(ctx context.Context, key string, body *io.SectionReader) error {
	return s.send(ctx, s.wait, body, func(sum string) error {
		stored, err := s.client.PutObject(ctx, s.Bucket, key, body, body.Size(), sum, "", s.putOptions())
		if err == nil && stored.ETag == "" { // some web servers answer every request with 200
			return errNotS3
		}
		return err
	})
}

func (s *s3) putInParts(ctx context.Context, key string, body *io.SectionReader) error {
	var id string
	if err := s.retryUpload(ctx, s.wait, func() (err error) {
		id, err = s.client.NewMultipartUpload(ctx, s.Bucket, key, s.putOptions())
		return err
	}); err != nil {
		return err
	}
	parts, err := s.putParts(ctx, key, id, body, body.Size())
	if err == nil {
		err = s.retryUpload(ctx, partWait, func() error {
			_, err := s.client.CompleteMultipartUpload(ctx, s.Bucket, key, id, parts, minio.PutObjectOptions{})
			return err
		})
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		_ = s.client.AbortMultipartUpload(ctx, s.Bucket, key, id) // else the bucket's lifecycle rule removes the parts
	}
	return err
}

func (s *s3) putParts(ctx context.Context, key, id string, body io.ReaderAt, size int64) (parts []minio.CompletePart, err error) {
	partSize := max(s.partSize, (size+maxParts-1)/maxParts)
	for offset := int64(0); offset < size && err == nil; offset += partSize {
		section := io.NewSectionReader(body, offset, min(partSize, size-offset))
		var part minio.ObjectPart
		err = s.send(ctx, partWait, section, func(sum string) (err error) {
			options := minio.PutObjectPartOptions{Md5Base64: sum, DisableContentSha256: true}
			part, err = s.client.PutObjectPart(ctx, s.Bucket, key, id, len(parts)+1, section, section.Size(), options)
			return err
		})
		parts = append(parts, minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag})
	}
	return parts, err
}

// send repeats a request with the Content-MD5 of its body, which the client rewinds each time.
func (s *s3) send(ctx context.Context, wait time.Duration, body *io.SectionReader, request func(sum string) error) error {
	hash := md5.New()
	if err := copyBody(ctx, hash, body); err != nil {
		return err
	}
	return s.retryUpload(ctx, wait, func() error { return request(base64.StdEncoding.EncodeToString(hash.Sum(nil))) })
}
