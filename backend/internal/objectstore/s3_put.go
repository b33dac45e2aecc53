package objectstore

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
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
	// joinRate is how many bytes a second a service is expected to join, at least, when it completes an upload.
	// Some copy the parts, and send nothing meanwhile.
	joinRate = 10 << 20
	// abortTimeout bounds the removal of the parts of a failed upload, which also runs after its context has ended.
	abortTimeout = 2 * time.Second
)

// Put implements Store.
func (s *s3) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if err := checkNames(name); err != nil {
		return err
	}
	// The error omits the object's long name, which would hide the cause in holdfast status.
	return s.do(ctx, "writing to", "", func(ctx context.Context) error {
		if size > s.partSize {
			return s.putInParts(ctx, name, body, size)
		}
		return s.putWhole(ctx, name, io.NewSectionReader(body, 0, size))
	})
}

func (s *s3) putWhole(ctx context.Context, name string, body *io.SectionReader) error {
	sum, err := contentMD5(ctx, body)
	if err != nil {
		return err
	}
	stored, err := s.client.PutObject(ctx, s.Bucket, s.Prefix+name, body, body.Size(), sum, "", minio.PutObjectOptions{DisableContentSha256: true})
	if err == nil && stored.ETag == "" { // some web servers answer every request with 200
		return errNotS3
	}
	return err
}

func (s *s3) putInParts(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	key := s.Prefix + name
	id, err := s.client.NewMultipartUpload(ctx, s.Bucket, key, minio.PutObjectOptions{})
	if err != nil {
		return err
	}
	parts, err := s.putParts(ctx, key, id, body, size)
	if err == nil {
		joining := withExtraTimeout(ctx, time.Duration(size/joinRate)*time.Second)
		_, err = s.client.CompleteMultipartUpload(joining, s.Bucket, key, id, parts, minio.PutObjectOptions{})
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
	for offset := int64(0); offset < size; offset += partSize {
		section := io.NewSectionReader(body, offset, min(partSize, size-offset))
		sum, err := contentMD5(ctx, section)
		if err != nil {
			return nil, err
		}
		options := minio.PutObjectPartOptions{Md5Base64: sum, DisableContentSha256: true}
		part, err := s.client.PutObjectPart(ctx, s.Bucket, key, id, len(parts)+1, section, section.Size(), options)
		if err != nil {
			return nil, err
		}
		parts = append(parts, minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag})
	}
	return parts, nil
}

func contentMD5(ctx context.Context, body *io.SectionReader) (string, error) {
	hash := md5.New()
	err := copyBody(ctx, hash, body)
	return base64.StdEncoding.EncodeToString(hash.Sum(nil)), err
}
