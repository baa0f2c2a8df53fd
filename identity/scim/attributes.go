package scim

import (
	"cmp"
	"slices"
)

// The data types of RFC 7643 §2.3 that the schemas use.
const (
	typeString    = "string"
	typeBoolean   = "boolean"
	typeDateTime  = "dateTime"
	typeBinary    = "binary"
	typeReference = "reference"
	typeComplex   = "complex"
)

// The values of mutability beside the default, readWrite (RFC 7643 §7).
const (
	readOnly  = "readOnly"
	writeOnly = "writeOnly"
	immutable = "immutable"
)

// attribute is a node of a schema, with the characteristics of RFC 7643 §2.2. An empty one has its default.
// The resource and its extension count as complex attributes, as they are in JSON.
type attribute struct {
	name, description string
	dataType          string
	multiValued       bool
	required          bool
	caseExact         bool
	mutability        string
	returned          string
	uniqueness        string
	canonicalValues   []string
	referenceTypes    []string
	children          []*attribute
}

// schema is a set of attributes with a URN (RFC 7643 §7).
type schema struct {
	urn, name, description string
	attributes             []*attribute
}

// commonAttributes belong to every resource, and to no schema (RFC 7643 §3.1).
var commonAttributes = []*attribute{
	{name: "schemas", dataType: typeString, multiValued: true, required: true, mutability: readOnly},
	{name: "id", dataType: typeString, required: true, caseExact: true, mutability: readOnly, returned: "always", uniqueness: "server"},
	{name: "externalId", dataType: typeString, caseExact: true},
	complexOf("meta", "",
		&attribute{name: "resourceType", dataType: typeString, caseExact: true},
		&attribute{name: "created", dataType: typeDateTime},
		&attribute{name: "lastModified", dataType: typeDateTime},
		reference("location", ""),
		&attribute{name: "version", dataType: typeString, caseExact: true},
	).withMutability(readOnly),
}

// userSchema is RFC 7643 §4.1.
var userSchema = schema{corePrefix + "User", "User", "A person's account", []*attribute{
	{name: "userName", description: "The name with which the user signs in.", dataType: typeString, required: true, uniqueness: "server"},
	complexOf("name", "The user's real name.",
		plain("formatted", "The whole name, as it is shown."),
		plain("familyName", "The family name."),
		plain("givenName", "The given name."),
		plain("middleName", "The middle names."),
		plain("honorificPrefix", "What stands before the name, such as Dr."),
		plain("honorificSuffix", "What stands after the name, such as Jr."),
	),
	plain("displayName", "The name that others see."),
	plain("nickName", "What the user is called in everyday life."),
	reference("profileUrl", "The URL of a page about the user.", "external"),
	plain("title", "The job title."),
	plain("userType", "How the user relates to the organization, such as Employee."),
	plain("preferredLanguage", "The languages that the user prefers, as in Accept-Language."),
	plain("locale", "The language tag for dates, numbers and currencies, such as en-US."),
	plain("timezone", "The IANA time zone, such as Europe/Paris."),
	boolean("active", "Whether the user may sign in."),
	{name: "password", description: "A new password, in clear text.", dataType: typeString, mutability: writeOnly, returned: "never"},
	labeledList("emails", "The user's email addresses.", plain("value", "An email address."), "work", "home", "other"),
	labeledList("phoneNumbers", "The user's phone numbers.", plain("value", "A phone number."),
		"work", "home", "mobile", "fax", "pager", "other"),
	labeledList("ims", "The user's addresses for instant messages.", plain("value", "An address for instant messages."),
		"aim", "gtalk", "icq", "xmpp", "msn", "skype", "qq", "yahoo"),
	labeledList("photos", "Pictures of the user.", reference("value", "The URL of a picture.", "external"), "photo", "thumbnail"),
	complexList("addresses", "The user's postal addresses.",
		plain("formatted", "The whole address, as on an envelope."),
		plain("streetAddress", "The street and the house number, or the post office box."),
		plain("locality", "The city or town."),
		plain("region", "The state or region."),
		plain("postalCode", "The postal code."),
		plain("country", "The country, as a code of two letters."),
		plain("type", "What the address is for.", "work", "home", "other"),
		primaryFlag(),
	),
	complexList("groups", "The groups that the user is in. Change them at the group.",
		plain("value", "The id of the group."),
		reference("$ref", "The URL of the group.", "User", "Group"),
		plain("display", "The name of the group."),
		plain("type", "How the user belongs to the group.", "direct", "indirect"),
	).withMutability(readOnly),
	labeledList("entitlements", "What the user is entitled to.", plain("value", "An entitlement.")),
	labeledList("roles", "The user's roles at the source.", plain("value", "A role.")),
	labeledList("x509Certificates", "The user's certificates.",
		&attribute{name: "value", description: "A certificate, as DER in base64.", dataType: typeBinary, caseExact: true}),
}}

// groupSchema is RFC 7643 §4.2, except that a group cannot be a member.
var groupSchema = schema{corePrefix + "Group", "Group", "A group of users", []*attribute{
	{name: "displayName", description: "The name of the group.", dataType: typeString, required: true},
	complexList("members", "The users in the group.",
		plain("value", "The id of the user.").withMutability(immutable),
		reference("$ref", "The URL of the user.", "User").withMutability(immutable),
		plain("type", "The resource type of the member.", "User").withMutability(immutable),
		plain("display", "The name of the user.").withMutability(immutable),
	),
}}

// enterpriseSchema is RFC 7643 §4.3.
var enterpriseSchema = schema{enterpriseURN, "Enterprise User", "A user's place in an organization", []*attribute{
	plain("employeeNumber", "The number by which the organization knows the user."),
	plain("costCenter", "The user's cost center."),
	plain("organization", "The user's organization."),
	plain("division", "The user's division."),
	plain("department", "The user's department."),
	complexOf("manager", "The person to whom the user reports.",
		plain("value", "The id of the manager."),
		reference("$ref", "The URL of the manager.", "User"),
		plain("displayName", "The name of the manager.").withMutability(readOnly),
	),
}}

// plain returns a string whose letter case does not matter.
func plain(name, description string, canonicalValues ...string) *attribute {
	return &attribute{name: name, description: description, dataType: typeString, canonicalValues: canonicalValues}
}

func boolean(name, description string) *attribute {
	return &attribute{name: name, description: description, dataType: typeBoolean}
}

func reference(name, description string, referenceTypes ...string) *attribute {
	return &attribute{name: name, description: description, dataType: typeReference, caseExact: true, referenceTypes: referenceTypes}
}

func complexOf(name, description string, children ...*attribute) *attribute {
	return &attribute{name: name, description: description, dataType: typeComplex, children: children}
}

func complexList(name, description string, children ...*attribute) *attribute {
	return &attribute{name: name, description: description, dataType: typeComplex, multiValued: true, children: children}
}

// labeledList returns a list whose items have the usual sub-attributes of RFC 7643 §2.4.
func labeledList(name, description string, value *attribute, types ...string) *attribute {
	display, label := plain("display", "The value, as it is shown."), plain("type", "What the value is for.", types...)
	return complexList(name, description, value, display, label, primaryFlag())
}

func primaryFlag() *attribute {
	return boolean("primary", "Whether this is the preferred value. At most one is.")
}

// withMutability sets the mutability of a and of its sub-attributes, and returns a.
func (a *attribute) withMutability(mutability string) *attribute {
	for _, c := range slices.Concat(a.children, []*attribute{a}) {
		c.mutability = mutability
	}
	return a
}

// describe returns the definitions of attributes, as /Schemas lists them (RFC 7643 §7).
func describe(attributes []*attribute) (all []Object) {
	for _, a := range attributes {
		doc := Object{
			"name": a.name, "description": a.description, "type": a.dataType, "multiValued": a.multiValued, "required": a.required,
			"mutability": cmp.Or(a.mutability, "readWrite"), "returned": cmp.Or(a.returned, "default"),
		}
		if a.dataType != typeComplex && a.dataType != typeBoolean {
			doc["caseExact"], doc["uniqueness"] = a.caseExact, cmp.Or(a.uniqueness, "none")
		}

		if a.canonicalValues != nil {
			doc["canonicalValues"] = a.canonicalValues
		}
		if a.referenceTypes != nil {
			doc["referenceTypes"] = a.referenceTypes
		}
		if a.children != nil {
			doc["subAttributes"] = describe(a.children)
		}
		all = append(all, doc)
	}
	return all
}
