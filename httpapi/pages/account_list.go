package pages

import "net/url"

const (
	pageSize  = 100 // rows on one page of a list
	shownRows = 5   // rows that are visible at first, so that a long list does not bury the sections below it
)

// accountList is one page of a list on the account page.
type accountList[Row any] struct {
	Rows []Row
	pageLinks
}

// pageLinks holds the URLs of other pages of a list. First is "" on the first page, and Next on the last.
type pageLinks struct{ First, Next string }

// Shown returns the rows that are visible at once. A user who has turned the page sees all of them.
func (l accountList[Row]) Shown() []Row {
	if l.First != "" {
		return l.Rows
	}
	return l.Rows[:min(len(l.Rows), shownRows)]
}

// Folded returns the rows that follow those of Shown.
func (l accountList[Row]) Folded() []Row { return l.Rows[len(l.Shown()):] }

// linkPages returns the links of the list in a section of the account page. param names the query parameter
// with its cursor, and next is the cursor of the next page, or "".
func (x *pageRequest) linkPages(section, param, next string) (links pageLinks) {
	if x.form.Get(param) != "" {
		links.First = x.tenantPath(AccountPath) + "#" + section
	}
	if next != "" {
		links.Next = x.tenantPath(AccountPath) + "?" + url.Values{param: {next}}.Encode() + "#" + section
	}
	return links
}
