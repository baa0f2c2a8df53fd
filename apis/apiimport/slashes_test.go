package apiimport

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAnImportFindsValuesWithSlashes(t *testing.T) {
	t.Parallel()
	for operation, want := range map[string]bool{
		"parameters: [{in: path, example: team/app}]":                              true,
		"parameters: [{in: path, schema: {examples: [team%252Fapp]}}]":             true,
		"parameters: [{in: path, examples: {a: {value: team/app}}}]":               true,
		"parameters: [{in: path, description: 'Write / as %2F'}]":                  true,
		"parameters: [{in: path, description: The ID or URL-encoded path}]":        true,
		"parameters: [$ref: '#/x-name']":                                           true,
		"description: Call /repositories/team%2Fapp/tags":                          true,
		"description: 'Call /repositories/app/tags?next=/a%2Fb'":                   false,
		"parameters: [{in: query, example: team/app}]":                             false,
		"parameters: [{in: path, example: app, description: Its name and/or ID}]":  false,
		"parameters: [text, [], {in: path, schema: 1, examples: 2, example: [a]}]": false,
	} {
		document := head + "x-name: {in: path, enum: [a, b/c]}\npaths: {'/repositories/{name}/tags': {get: {" + operation + "}}}"
		assert.Equal(t, want, mustConvert(t, document).FindEncodedSlashes() != nil, operation)
	}

	const rest = head + "paths: {'/files/{path+}': {get: {parameters: [{in: path, example: a/b}]}}}"
	assert.Nil(t, mustConvert(t, rest).FindEncodedSlashes(), "it passes as it is")
	assert.Nil(t, mustConvert(t, project).FindEncodedSlashes())
}
