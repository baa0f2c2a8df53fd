package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5" //nolint:gosec // S3's checksum
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// S3 allows an upload 10,000 parts, and the size of a backup is not known in advance. So the parts grow, and reach 2.9 TiB in all.
// One part is held in memory.
const (
	firstPartSize = 8 << 20
	smallParts    = 4000 // of that size
	partsOfASize  = 750  // of each later size, which is twice the one before
)

// partSize returns the size in bytes of the part of an upload that follows count others.
func partSize(count int) int64 {
	if count < smallParts {
		return firstPartSize
	}
	return firstPartSize << (1 + (count-smallParts)/partsOfASize)
}

// bucket is a store in S3.
type bucket struct {
	client *minio.Client
	name   string
	prefix string // "" or with a final slash
	query  string
}

func parseS3(text string, proxy ProxyFunc) (Location, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Scheme != "s3" || u.Fragment != "":
		return Location{}, errors.New("is neither a path nor s3://BUCKET/PATH")
	case u.User != nil:
		return Location{}, errors.New("holds credentials, which belong in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case s3utils.CheckValidBucketName(u.Host) != nil || u.Port() != "":
		return Location{}, errors.New("has no valid bucket name after s3://")
	}
	b := &bucket{name: u.Host, query: u.RawQuery}
	if b.client, err = newClient(u.RawQuery, proxy); err != nil {
		return Location{}, err
	}
	file := ""
	key := path.Clean("/" + u.Path)[1:]
	if strings.HasSuffix(u.Path, extension) {
		b.prefix, file = path.Split(key)
	} else if key != "" {
		b.prefix = key + "/"
	}
	return Location{b, file}, nil
}

// newClient returns a client for the endpoint and the region in a URL's query, or else in AWS's variables.
func newClient(rawQuery string, proxy ProxyFunc) (*minio.Client, error) {
	query, err := url.ParseQuery(rawQuery)
	chosen := cmp.Or(query.Get("endpoint"), os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"))
	address := cmp.Or(chosen, "https://s3.amazonaws.com")
	region := cmp.Or(query.Get("region"), os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	query.Del("endpoint")
	query.Del("region")
	if err != nil || len(query) > 0 {
		return nil, errors.New("may have only the parameters endpoint and region")
	}

	errEndpoint := errors.New("needs an endpoint of the form https://HOST or http://HOST:PORT")
	scheme, host, _ := strings.Cut(strings.TrimSuffix(address, "/"), "://")
	if scheme != "https" && scheme != "http" || strings.ContainsAny(host, "@/?#") {
		return nil, errEndpoint
	}

	transport, err := minio.DefaultTransport(scheme == "https")
	if err != nil {
		return nil, err
	}
	transport.Proxy = proxy
	transport.DisableKeepAlives = true // backups are rare, and so a Location needs no Close

	chain := credentials.NewChainCredentials([]credentials.Provider{
		&credentials.EnvAWS{},
		&credentials.FileAWSCredentials{},
		&credentials.IAM{Region: region, Client: &http.Client{Transport: transport, Timeout: 5 * time.Second}},
	})
	client, err := minio.New(host, &minio.Options{
		Creds: chain, Secure: scheme == "https", Region: region, Transport: transport, MaxRetries: 4,
	})
	if err != nil {
		return nil, errEndpoint
	}
	// The library would turn any of Amazon's hosts into its dual-stack one, which a firewall or a VPC endpoint may not serve.
	client.SetS3EnableDualstack(chosen == "" || strings.Contains(host, ".dualstack."))
	return client, nil
}

func (b *bucket) put(ctx context.Context, name string, r io.Reader) error {
	return explain(b.upload(ctx, b.prefix+name, r, partSize))
}

// upload sends an MD5 with all data, because a bucket with Object Lock demands it.
func (b *bucket) upload(ctx context.Context, key string, r io.Reader, sizeOfPart func(count int) int64) (err error) {
	var part bytes.Buffer
	size, err := part.ReadFrom(io.LimitReader(r, sizeOfPart(0)))
	if err != nil {
		return err
	}
	if size < sizeOfPart(0) {
		_, err = b.client.PutObject(ctx, b.name, key, bytes.NewReader(part.Bytes()), size, minio.PutObjectOptions{SendContentMd5: true})
		return err
	}

	core := minio.Core{Client: b.client}
	id, err := core.NewMultipartUpload(ctx, b.name, key, minio.PutObjectOptions{})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = core.AbortMultipartUpload(ctx, b.name, key, id) // or else the bucket's lifecycle rule removes the parts
		}
	}()

	var parts []minio.CompletePart
	for size > 0 {
		sum := md5.Sum(part.Bytes()) //nolint:gosec // S3's checksum
		options := minio.PutObjectPartOptions{Md5Base64: base64.StdEncoding.EncodeToString(sum[:])}
		stored, err := core.PutObjectPart(ctx, b.name, key, id, len(parts)+1, bytes.NewReader(part.Bytes()), size, options)
		if err != nil {
			return err
		}
		parts = append(parts, minio.CompletePart{PartNumber: len(parts) + 1, ETag: stored.ETag})

		part.Reset()
		part.Grow(int(sizeOfPart(len(parts))) + bytes.MinRead)
		if size, err = part.ReadFrom(io.LimitReader(r, sizeOfPart(len(parts)))); err != nil {
			return err
		}
	}
	_, err = core.CompleteMultipartUpload(ctx, b.name, key, id, parts, minio.PutObjectOptions{})
	return err
}

func (b *bucket) open(ctx context.Context, name string) (io.ReadCloser, error) {
	body, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	return body, explain(err)
}

func (b *bucket) list(ctx context.Context) (map[string]int64, error) {
	sizes := map[string]int64{}
	for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
		if object.Err != nil {
			return nil, explain(object.Err)
		}
		sizes[strings.TrimPrefix(object.Key, b.prefix)] = object.Size
	}
	return sizes, ctx.Err()
}

func (b *bucket) remove(ctx context.Context, name string) error {
	return explain(b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}

func (b *bucket) locate(name string) string {
	return (&url.URL{Scheme: "s3", Host: b.name, Path: "/" + b.prefix + name, RawQuery: b.query}).String()
}

// explain adds advice to a refusal, because the client silently goes on without credentials if it finds none.
func explain(err error) error {
	if minio.ToErrorResponse(err).StatusCode == http.StatusForbidden {
		return fmt.Errorf("%w (check the bucket's policy and the credentials, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY)", err)
	}
	return err
}
