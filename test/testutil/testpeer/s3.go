package testpeer

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// S3Secret is the secret of both access keys of StartS3.
const S3Secret = "a-secret-for-tests"

// StartS3 runs SeaweedFS with the bucket "backups", and returns its URL. The access key "writer" may do
// everything, and "reader" may only read and list.
func StartS3(t testing.TB) string {
	t.Helper()
	weed, curl := testsuite.Program(t, "weed", "seaweedfs"), testsuite.Program(t, "curl", "curl")
	dir := shortTempDir(t)
	users := filepath.Join(dir, "users.json")
	write(t, users, `{"identities": [
		{"name": "writer", "credentials": [{"accessKey": "writer", "secretKey": %[1]q}], "actions": ["Admin", "Read", "List", "Write"]},
		{"name": "reader", "credentials": [{"accessKey": "reader", "secretKey": %[1]q}], "actions": ["Read", "List"]}]}`, S3Secret)
	args := []string{
		"-logtostderr", "server", "-ip=127.0.0.1", "-dir=" + dir, "-s3", "-s3.config=" + users, "-s3.port.iceberg=0",
		"-master.volumeSizeLimitMB=64", "-volume.max=32", "-master.raftHashicorp",
	}
	port := 0
	for _, part := range []string{"master", "volume", "filer", "s3"} {
		port = freePort(t)
		args = append(args, fmt.Sprintf("-%s.port=%d", part, port), fmt.Sprintf("-%s.port.grpc=%d", part, freePort(t)))
	}
	address := fmt.Sprint("127.0.0.1:", port)
	start(t, nil, weed, args...).awaitListening(t, address)
	Run(t, nil, curl, "-fsS", "--retry", "10", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", "writer:"+S3Secret,
		"-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-X", "PUT", "http://"+address+"/backups")
	return "http://" + address
}
