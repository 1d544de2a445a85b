// Command image writes a container image with the static programs, without a container engine. Docker, Podman, containerd and
// skopeo load it.
//
//	image -version 0.12 -arch amd64 -programs bin/amd64 -licenses third-party-licenses -to image.tar
//
// SOURCE_DATE_EPOCH is the time of all files, so that two builds are identical.
package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// user is that of the daemon, unless the container has another one, such as root for virtual IPs.
const user = 65532

func main() {
	var (
		version  = flag.String("version", "devel", "the `version` of the programs")
		arch     = flag.String("arch", "amd64", "their `architecture`")
		programs = flag.String("programs", "bin", "their `folder`")
		licenses = flag.String("licenses", "", "a `file` with the licenses of the modules in them")
		to       = flag.String("to", "image.tar", "the `file` to write")
	)
	flag.Parse()
	epoch, _ := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64)
	built := time.Unix(epoch, 0).UTC()
	files, err := layer(built, *programs, *licenses)
	if err == nil {
		var image []byte
		if image, err = pack(files, built, *version, *arch); err == nil {
			err = os.WriteFile(*to, image, 0o644)
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

// archive is a tar file in memory whose entries all have the same time.
type archive struct {
	bytes.Buffer
	*tar.Writer
	time time.Time
}

func newArchive(t time.Time) *archive {
	a := &archive{time: t}
	a.Writer = tar.NewWriter(&a.Buffer)
	return a
}

func (a *archive) add(h tar.Header, data []byte) {
	h.ModTime, h.Size = a.time, int64(len(data))
	if err := a.WriteHeader(&h); err != nil {
		panic(err) // a name or number that tar cannot store
	}
	a.Writer.Write(data)
}

func (a *archive) close() ([]byte, error) {
	err := a.Writer.Close()
	return a.Bytes(), err
}

func (a *archive) folder(name string, mode int64, owner int) {
	a.add(tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Mode: mode, Uid: owner, Gid: owner}, nil)
}

func (a *archive) file(name string, mode int64, data []byte) {
	a.add(tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: mode}, data)
}

// layer returns the files of the image: what the daemon needs, and nothing else.
func layer(built time.Time, programs, licenses string) ([]byte, error) {
	a := newArchive(built)
	for _, name := range []string{"etc", "etc/murakumo.d", "etc/ssl", "etc/ssl/certs", "run", "usr", "usr/bin", "usr/share", "usr/share/doc", "usr/share/doc/murakumo", "var", "var/lib"} {
		a.folder(name, 0o755, 0)
	}
	a.folder("tmp", 0o1777, 0)
	// The daemon runs as root or as user, and root distrusts a folder of another user.
	a.folder("run/murakumo", 0o1777, 0)
	a.folder("var/lib/murakumo", 0o1777, 0)
	a.file("etc/ssl/certs/ca-certificates.crt", 0o644, authorities())
	for _, f := range []struct {
		from, to string
		mode     int64
	}{
		{filepath.Join(programs, "murakumo"), "usr/bin/murakumo", 0o755},
		{filepath.Join(programs, "mrkmctl"), "usr/bin/mrkmctl", 0o755},
		{filepath.Join(programs, "murakumo-ec2"), "usr/bin/murakumo-ec2", 0o755},
		{"LICENSE", "usr/share/doc/murakumo/copyright", 0o644},
		{licenses, "usr/share/doc/murakumo/third-party-licenses", 0o644},
	} {
		data, err := os.ReadFile(f.from)
		if err != nil {
			return nil, err
		}
		a.file(f.to, f.mode, data)
	}
	a.add(tar.Header{Typeflag: tar.TypeSymlink, Name: "usr/bin/murakumo-cloud", Linkname: "murakumo-ec2", Mode: 0o777}, nil)
	return a.close()
}

// authorities returns the certificates that Mozilla trusts, for checks, mails and webhooks with TLS. Those that it trusts
// with conditions are left out, because a file cannot have the conditions.
func authorities() []byte {
	var all bytes.Buffer
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			pem.Encode(&all, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})
		}
	}
	return all.Bytes()
}

type object = map[string]any

// pack returns an image with one layer, as an OCI layout. manifest.json is for Docker, which does not load others without it.
func pack(files []byte, built time.Time, version, arch string) ([]byte, error) {
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	w.Write(files)
	w.Close()

	a := newArchive(built)
	a.folder("blobs", 0o755, 0)
	a.folder("blobs/sha256", 0o755, 0)
	blob := func(mediaType string, data []byte) object {
		sum := fmt.Sprintf("%x", sha256.Sum256(data))
		a.file("blobs/sha256/"+sum, 0o644, data)
		return object{"mediaType": mediaType, "digest": "sha256:" + sum, "size": len(data)}
	}
	path := func(blob object) string { return "blobs/sha256/" + blob["digest"].(string)[len("sha256:"):] }

	const oci = "application/vnd.oci.image."
	content := blob(oci+"layer.v1.tar+gzip", compressed.Bytes())
	config := blob(oci+"config.v1+json", text(object{
		"created": built, "architecture": arch, "os": "linux",
		"rootfs":  object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(files))}},
		"history": []object{{"created": built, "comment": "the static programs of Murakumo " + version}},
		"config": object{
			"Entrypoint": []string{"/usr/bin/murakumo"},
			"User":       fmt.Sprintf("%d:%[1]d", user),
			// systemd sets the two others for services of other users than root, so the daemon knows them.
			"Env":    []string{"PATH=/usr/bin", "RUNTIME_DIRECTORY=/run/murakumo", "STATE_DIRECTORY=/var/lib/murakumo"},
			"Labels": object{"org.opencontainers.image.title": "Murakumo", "org.opencontainers.image.version": version, "org.opencontainers.image.licenses": "MIT"},
		},
	}))
	manifest := blob(oci+"manifest.v1+json", text(object{"schemaVersion": 2, "mediaType": oci + "manifest.v1+json", "config": config, "layers": []object{content}}))
	manifest["platform"] = object{"architecture": arch, "os": "linux"}
	manifest["annotations"] = object{"org.opencontainers.image.ref.name": version, "io.containerd.image.name": "localhost/murakumo:" + version}
	a.file("index.json", 0o644, text(object{"schemaVersion": 2, "mediaType": oci + "index.v1+json", "manifests": []object{manifest}}))
	a.file("oci-layout", 0o644, text(object{"imageLayoutVersion": "1.0.0"}))
	a.file("manifest.json", 0o644, text([]object{{"Config": path(config), "RepoTags": []string{"localhost/murakumo:" + version}, "Layers": []string{path(content)}}}))
	return a.close()
}

func text(v any) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err) // only texts and numbers
	}
	return data
}
