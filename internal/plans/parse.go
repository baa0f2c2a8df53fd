package plans

import (
	"errors"
	"strconv"
	"strings"
)

var periodsByName = map[string]Period{
	"s": Second, "sec": Second, "second": Second, "m": Minute, "min": Minute, "minute": Minute, "h": Hour, "hour": Hour,
	"d": Day, "day": Day, "mo": Month, "month": Month,
}

// ParseLimit reads a limit as people write it, such as 100/s or 50000/month.
func ParseLimit(text string) (Limit, error) {
	number, unit, _ := strings.Cut(strings.ToLower(text), "/")
	n, err := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
	per := periodsByName[strings.TrimSpace(unit)]
	if err != nil || n < 1 || per == "" {
		return Limit{}, errors.New("a limit is a number and a period, such as 100/s")
	}
	return Limit{Limit: n, Per: per}, nil
}
