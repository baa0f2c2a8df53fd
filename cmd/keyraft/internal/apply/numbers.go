package apply

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v4"
)

// maxExactNumber is the largest number that the server accepts (RFC 7493 §2.2).
const maxExactNumber = 1<<53 - 1

// readNumber returns a YAML number with all its digits. ok is false if JSON has no such number.
func readNumber(n *yaml.Node) (number json.Number, ok bool) {
	var signed int64
	var unsigned uint64
	var fraction float64
	switch integer := n.ShortTag() == "!!int"; {
	case integer && n.Decode(&signed) == nil:
		return json.Number(strconv.FormatInt(signed, 10)), true
	case integer && n.Decode(&unsigned) == nil:
		return json.Number(strconv.FormatUint(unsigned, 10)), true
	case integer || n.Decode(&fraction) != nil:
		return "", false
	case math.IsInf(fraction, 0) || math.IsNaN(fraction):
		return "", false
	case json.Unmarshal([]byte(n.Value), &number) == nil: // YAML also calls an integer of more than 64 bits a float
		return number, true
	}
	// Only YAML has forms such as .5 and +1.5. A large one has lost digits by now.
	return json.Number(strconv.FormatFloat(fraction, 'f', -1, 64)), math.Abs(fraction) <= maxExactNumber
}

// convertScalars gives the numbers and booleans in v the form that the server stores. asText says that the server
// stores them as texts, which keep all digits. Other numbers must be small enough to be exact.
func (c checker) convertScalars(s *schema, v any, path string, asText bool) any {
	switch v := v.(type) {
	case object:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			member := c.resolve(c.resolve(s).Properties[name])
			v[name] = c.convertScalars(member, v[name], joinPath(path, name), asText || member.storesText || name == c.kind.textMember)
		}
	case []any:
		for i, item := range v {
			v[i] = c.convertScalars(nil, item, indexPath(path, i), asText)
		}
	case bool:
		if asText {
			return strconv.FormatBool(v)
		}
	case json.Number:
		if asText {
			return v.String()
		}

		n, _ := v.Float64() // readNumber has checked it
		if math.Abs(n) > maxExactNumber {
			c.addProblem(path, "the number is too large to be exact; if it is an ID, put it in quotes")
			return nil
		}
		return json.Number(formatNumber(n))
	}
	return v
}

func formatNumber(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }

// isSameNumber reports whether two numbers are equal, such as 1e-7 and 0.0000001.
func isSameNumber(a, b json.Number) bool {
	x, errA := a.Float64()
	y, errB := b.Float64()
	if errA != nil || errB != nil {
		return a == b
	}
	return a == b || x == y && math.Abs(x) <= maxExactNumber
}

func formatInteger(n int64) json.Number { return json.Number(strconv.FormatInt(n, 10)) }
