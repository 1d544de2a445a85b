// Command rpm compresses the files of rpm packages again, with the command in $ZSTD. nfpm does not find what the programs have in
// common, and the packages would be almost twice as large.
//
//	ZSTD='zstd -19 --long=26' rpm PACKAGE.rpm...
package main

import (
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
)

func main() {
	for _, path := range os.Args[1:] {
		data, err := os.ReadFile(path)
		if err == nil {
			if data, err = compress(data); err == nil {
				err = os.WriteFile(path, data, 0o644)
			}
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", path, err)
			os.Exit(1)
		}
	}
}

// What depends on the compressed files: tags of the header, and of the one before it, which is for signatures.
const (
	filesSHA256  = 5092
	headerSHA256 = 273
	headerSHA1   = 269
	size         = 1000 // of the header and the files
	wholeMD5     = 1004 // of the same
)

// compress returns a package with the same files. It is a lead of 96 bytes, two headers, and the files.
func compress(rpm []byte) ([]byte, error) {
	signatures := header(rpm[96:])
	begin := 96 + (len(signatures)+7)/8*8
	h := header(rpm[begin:])
	cmd := exec.Command("sh", "-c", "zstd -dcq | "+os.Getenv("ZSTD")+" -cq")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(rpm[begin+len(h):]), os.Stderr
	files, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cmd, err)
	}
	if err := set(h, filesSHA256, fmt.Appendf(nil, "%x", sha256.Sum256(files))); err != nil {
		return nil, err
	}
	whole := slices.Concat(h, files)
	sum := md5.Sum(whole)
	err = errors.Join(
		set(signatures, headerSHA256, fmt.Appendf(nil, "%x", sha256.Sum256(h))),
		set(signatures, headerSHA1, fmt.Appendf(nil, "%x", sha1.Sum(h))),
		set(signatures, size, binary.BigEndian.AppendUint32(nil, uint32(len(whole)))),
		set(signatures, wholeMD5, sum[:]))
	return slices.Concat(rpm[:begin], whole), err
}

// header returns the header at the beginning of data: 16 bytes, an index with 16 bytes for each value, and the values.
func header(data []byte) []byte {
	return data[:16+16*binary.BigEndian.Uint32(data[8:])+binary.BigEndian.Uint32(data[12:])]
}

// set replaces a value by one of the same length.
func set(header []byte, tag uint32, value []byte) error {
	values := 16 + 16*binary.BigEndian.Uint32(header[8:])
	for i := uint32(16); i < values; i += 16 {
		if binary.BigEndian.Uint32(header[i:]) == tag {
			copy(header[values+binary.BigEndian.Uint32(header[i+8:]):], value)
			return nil
		}
	}
	return fmt.Errorf("the package has no tag %d", tag)
}
