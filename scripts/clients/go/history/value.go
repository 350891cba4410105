package history

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

const (
	header  = 16
	trailer = 4
)

// End is the value of a record that a reader adds to know when it has read all.
const End = "end"

// keys of a lane in a compacted topic, used in turn; in every fourth turn all are deleted.
const (
	keys  = 20
	turns = 4
)

var errValue = errors.New("not a value of this test, or its checksum is wrong")

// Value builds the record that a lane sends at a sequence: who, where, which, some filler, and a checksum over it all.
// The filler's length (0 to 999 bytes) and content follow from the rest. Its last quarter is zeros, because a producer does not
// compress a batch that would not shrink.
func Value(lane Lane, sequence int64) []byte {
	mixed := uint64(sequence)*0x9e3779b97f4a7c15 + uint64(lane.Producer)<<32 + uint64(lane.Partition)
	mixed ^= mixed >> 29
	value := make([]byte, header+mixed%1000+trailer)
	binary.BigEndian.PutUint32(value[0:], uint32(lane.Producer))
	binary.BigEndian.PutUint32(value[4:], uint32(lane.Partition))
	binary.BigEndian.PutUint64(value[8:], uint64(sequence))
	body := len(value) - trailer
	for i := header; i < body-(body-header)/4; i++ {
		mixed = mixed*6364136223846793005 + 1442695040888963407
		value[i] = byte(mixed >> 56)
	}
	binary.BigEndian.PutUint32(value[body:], crc32.ChecksumIEEE(value[:body]))
	return value
}

// ParseValue is the inverse of Value.
func ParseValue(value []byte) (Lane, int64, error) {
	body := len(value) - trailer
	if body < header || crc32.ChecksumIEEE(value[:body]) != binary.BigEndian.Uint32(value[body:]) {
		return Lane{}, 0, errValue
	}
	lane := Lane{int32(binary.BigEndian.Uint32(value[0:])), int32(binary.BigEndian.Uint32(value[4:]))}
	return lane, int64(binary.BigEndian.Uint64(value[8:])), nil
}

// Key is the key that a lane's record has in a compacted topic.
func Key(lane Lane, sequence int64) []byte {
	return fmt.Appendf(nil, "%d-%d-%d", lane.Producer, lane.Partition, keyNumber(sequence))
}

func keyNumber(sequence int64) int64 { return sequence % keys }

// IsTombstone says that a lane's record deletes its key in a compacted topic.
func IsTombstone(sequence int64) bool { return sequence/keys%turns == turns-1 }
