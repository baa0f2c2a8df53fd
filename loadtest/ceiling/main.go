// Command ceiling is the baseline for 'make bench': a server that does only the minimum work of a token
// service. It has no cluster, disk, audit, metrics or limits, and is not for production.
//
//	GET or POST /bare        a constant 300-byte response: the limit of the HTTP library
//	POST /oauth2/token       form, client lookup, secret, then a JWT or an opaque token
//
// Like a node, it prints a ready line, with a generated client. With -sign, it only measures the CPU time of
// a signature.
package main

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"github.com/valyala/fasthttp"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "ceiling: "+err.Error())
		os.Exit(1)
	}
}

func run() error {
	listen := flag.String("listen", "127.0.0.1:0", "address")
	alg := flag.String("alg", "ES256", "signature: "+algorithms)
	format := flag.String("format", "jwt", "token format: jwt or opaque")
	clients := flag.Int("clients", 100_000, "number of clients")
	sign := flag.Bool("sign", false, "measure and print the CPU time of one signature, then exit")
	long := flag.Duration("for", time.Second, "how long -sign takes")
	cert := flag.String("cert", "", "PEM file with a certificate; turns TLS on")
	key := flag.String("key", "", "PEM file with the key of -cert")
	flag.Parse()

	signer, err := newSigner(*alg)
	if err != nil {
		return err
	}
	if *sign {
		return measureSigning(signer, *long)
	}

	s, err := newServer(signer, *format == "opaque", *clients)
	if err != nil {
		return err
	}
	ln, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}
	scheme := "http://"
	if *cert != "" {
		pair, err := tls.LoadX509KeyPair(*cert, *key)
		if err != nil {
			return err
		}
		scheme = "https://"
		ln = tls.NewListener(ln, &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{"http/1.1"}})
	}

	ready, err := json.Marshal(map[string]string{
		"msg": "ready", "url": scheme + ln.Addr().String(), "api_addr": ln.Addr().String(), "client_id": s.id, "client_secret": s.secret,
	})
	if err != nil {
		return err
	}

	web := &fasthttp.Server{Handler: s.handle, NoDefaultServerHeader: true, NoDefaultContentType: true, CloseOnShutdown: true}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGINT, syscall.SIGTERM)
	ended := make(chan error, 1)
	go func() { ended <- web.Serve(ln) }()
	fmt.Println(string(ready))
	select {
	case <-stop:
		return web.Shutdown()
	case err := <-ended:
		return err
	}
}

// measureSigning signs repeatedly and prints the process's CPU time per signature as JSON, including garbage
// collection.
func measureSigning(s signer, long time.Duration) error {
	message, dst := make([]byte, 300), make([]byte, 0, 1024)
	var err error
	var begun, ended syscall.Rusage
	n := 0
	runtime.GC()
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &begun); err != nil {
		return err
	}
	for until := time.Now().Add(long); time.Now().Before(until); n++ {
		if dst, err = s.sign(dst[:0], message); err != nil {
			return err
		}
	}
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &ended); err != nil {
		return err
	}
	used := func(r *syscall.Rusage) int64 { return r.Utime.Nano() + r.Stime.Nano() }
	out := bufio.NewWriter(os.Stdout)
	cpuMicros := float64(used(&ended)-used(&begun)) / float64(n) / 1e3
	if err := json.NewEncoder(out).Encode(map[string]any{"ops": n, "cpu_us": cpuMicros}); err != nil {
		return err
	}
	return out.Flush()
}
