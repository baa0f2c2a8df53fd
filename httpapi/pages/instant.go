package pages

import "time"

// instant is a time on a page, in Unix milliseconds; 0 means none. The template "time" shows it in UTC, and
// page.js converts it to the browser's time zone.
type instant int64

// String returns the time for people to read, in UTC.
func (i instant) String() string {
	return time.UnixMilli(int64(i)).UTC().Format("2006-01-02 15:04 UTC")
}

// RFC3339 returns the time for a datetime attribute.
func (i instant) RFC3339() string { return time.UnixMilli(int64(i)).UTC().Format(time.RFC3339) }
