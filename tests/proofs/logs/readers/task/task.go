// Package task has the arguments and the output of a reader. See ../../libraries.py.
package task

import (
	"encoding/hex"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
)

var (
	Brokers   = strings.Split(os.Args[1], ",")
	Topic     = os.Args[2]
	remaining = Must(strconv.Atoi(os.Args[3]))
)

// Print prints a record, and ends the program after the last one.
func Print(offset int64, key, value []byte) {
	fmt.Println(offset, field(key), field(value))
	remaining--
	if remaining == 0 {
		os.Exit(0)
	}
}

// Must ends the program after an error.
func Must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func field(bytes []byte) string {
	if bytes == nil {
		return "-"
	}
	return hex.EncodeToString(bytes)
}
