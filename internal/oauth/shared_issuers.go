package oauth

import (
	"slices"
	"strings"
)

// SharedIssuer describes an issuer that signs tokens for many unrelated customers, such as GitHub Actions.
// Trusting it requires a claim condition that selects the customer.
type SharedIssuer struct {
	Name string
	// At lists the issuer identifiers. Any path below them matches too.
	At []string
	// Owners lists the claims that identify the customer. The first one is recommended.
	Owners []OwnerClaim
}

// OwnerClaim is a claim that identifies the customer at a multi-customer issuer such as GitHub Actions.
type OwnerClaim struct {
	Name string
	// Before is the prefix that precedes the owner in the value, such as repo: in repo:acme/web.
	Before string
	// Example is a sample value for error messages.
	Example string
}

// sharedIssuers lists the known multi-customer issuers. Sources, read in December 2026:
//   - GitHub: docs.github.com/en/actions/reference/security/oidc
//   - GitLab: docs.gitlab.com/ci/secrets/id_token_authentication
//   - CircleCI: circleci.com/docs/openid-connect-tokens
//   - Bitbucket:
//     support.atlassian.com/bitbucket-cloud/docs/integrate-pipelines-with-resource-servers-using-oidc
//   - Buildkite: buildkite.com/docs/agent/cli/reference/oidc
//   - HCP Terraform:
//     developer.hashicorp.com/terraform/cloud-docs/workspaces/dynamic-provider-credentials/workload-identity-tokens
//   - Azure DevOps: learn.microsoft.com/azure/devops/pipelines/release/configure-workload-identity
//   - Microsoft accounts: learn.microsoft.com/entra/identity-platform/id-token-claims-reference
//   - Google: developers.google.com/identity/openid-connect/openid-connect
//   - Vercel: vercel.com/docs/oidc/reference
//   - SPIFFE: the JWT-SVID specification, §3.1
var sharedIssuers = []SharedIssuer{
	{"GitHub Actions", []string{"https://token.actions.githubusercontent.com"}, []OwnerClaim{
		{"repository_owner", "", "acme"}, {"repository_owner_id", "", ""}, {"repository", "", ""}, {"repository_id", "", ""},
		{"sub", "repo:", ""}, {"workflow_ref", "", ""}, {"enterprise", "", ""}, {"enterprise_id", "", ""},
	}},
	{"GitLab.com", []string{"https://gitlab.com"}, []OwnerClaim{
		{"namespace_path", "", "acme"}, {"namespace_id", "", ""}, {"project_path", "", ""}, {"project_id", "", ""}, {"sub", "project_path:", ""},
	}},
	{"CircleCI", []string{"https://oidc.circleci.com"}, []OwnerClaim{
		{"oidc.circleci.com/project-id", "", "PROJECT_ID"}, {"oidc.circleci.com/org-id", "", ""}, {"sub", "org/", ""},
	}},
	{"Bitbucket Pipelines", []string{"https://api.bitbucket.org"}, []OwnerClaim{
		{"workspaceUuid", "", "{WORKSPACE_UUID}"}, {"repositoryUuid", "", ""}, {"sub", "", ""},
	}},
	{"Buildkite", []string{"https://agent.buildkite.com"}, []OwnerClaim{
		{"organization_slug", "", "acme"}, {"organization_id", "", ""}, {"pipeline_id", "", ""}, {"sub", "organization:", ""},
	}},
	{"HCP Terraform", []string{"https://app.terraform.io", "https://app.eu.terraform.io"}, []OwnerClaim{
		{"terraform_organization_name", "", "acme"}, {"terraform_organization_id", "", ""}, {"terraform_project_id", "", ""},
		{"terraform_workspace_id", "", ""}, {"sub", "organization:", ""},
	}},
	{"Azure DevOps", []string{"https://vstoken.dev.azure.com"}, []OwnerClaim{
		{"sub", "sc://", "sc://acme/*"}, {"org_id", "", ""}, {"prj_id", "", ""},
	}},
	{"Microsoft accounts", []string{
		"https://login.microsoftonline.com/common", "https://login.microsoftonline.com/organizations", "https://login.microsoftonline.com/consumers",
		"https://login.microsoftonline.com/{tenantid}", "https://sts.windows.net/{tenantid}",
		"https://login.microsoftonline.com/9188040d-6c67-4c5b-b112-36a304b66dad", "https://sts.windows.net/9188040d-6c67-4c5b-b112-36a304b66dad", // the tenant of all personal accounts
	}, []OwnerClaim{{"sub", "", "SUBJECT"}, {"oid", "", ""}}},
	{"Google accounts", []string{"https://accounts.google.com", "accounts.google.com"}, []OwnerClaim{
		{"hd", "", "acme.com"}, {"sub", "", ""}, {"email", "", ""},
		{"/google/compute_engine/project_id", "", ""}, {"/google/compute_engine/project_number", "", ""},
	}},
	{"Apple accounts", []string{"https://appleid.apple.com"}, []OwnerClaim{{"sub", "", "SUBJECT"}, {"email", "", ""}}},
	{"Vercel", []string{"https://oidc.vercel.com"}, []OwnerClaim{
		{"owner_id", "", "team_ID"}, {"owner", "", ""}, {"project_id", "", ""}, {"sub", "owner:", ""},
	}},
	{"Codefresh", []string{"https://oidc.codefresh.io"}, []OwnerClaim{
		{"account_id", "", "ACCOUNT_ID"}, {"pipeline_id", "", ""}, {"sub", "account:", ""},
	}},
	{"Fly.io", []string{"https://oidc.fly.io"}, []OwnerClaim{
		{"org_id", "", "ORG_ID"}, {"org_name", "", ""}, {"app_id", "", ""}, {"sub", "", ""},
	}},
	{"a SPIFFE trust domain", []string{"spiffe:/"}, []OwnerClaim{{"sub", "spiffe://", "spiffe://example.org/ns/prod/*"}}},
}

// SharedIssuerOf looks up issuer in the list of known multi-customer issuers.
func SharedIssuerOf(issuer string) (*SharedIssuer, bool) { return findIssuer(sharedIssuers, issuer) }

func findIssuer(list []SharedIssuer, issuer string) (*SharedIssuer, bool) {
	issuer = strings.TrimSuffix(strings.ToLower(issuer), "/")
	for i := range list {
		if slices.ContainsFunc(list[i].At, func(at string) bool { return issuer == at || strings.HasPrefix(issuer, at+"/") }) {
			return &list[i], true
		}
	}
	return nil, false
}

// RestrictsOwner reports whether requiring the named claim to match one of the patterns limits tokens to
// specific customers of a shared issuer, such as one GitHub organization. The claim must identify a customer,
// and each pattern must name the customer without wildcards.
func (s *SharedIssuer) RestrictsOwner(name string, patterns []string) bool {
	at := slices.IndexFunc(s.Owners, func(o OwnerClaim) bool { return o.Name == name })
	if at < 0 || len(patterns) == 0 {
		return false
	}
	return !slices.ContainsFunc(patterns, func(p string) bool { return !s.Owners[at].namesOwner(p) })
}

// namesOwner reports whether a pattern for this claim matches only one customer of a multi-customer issuer.
// For example, "acme/*" matches only one GitHub organization. An email pattern with a wildcard needs a fixed
// domain that is not a public mail provider's.
func (o *OwnerClaim) namesOwner(pattern string) bool {
	head, rest, hasWildcard := strings.Cut(pattern, "*")
	if !hasWildcard {
		return true
	}
	if o.Name == "email" {
		_, domain, _ := strings.Cut(rest, "@")
		return domain != "" && !strings.Contains(domain, "*") && !isPublicMailDomain(strings.ToLower(domain))
	}
	owner, ok := strings.CutPrefix(head, o.Before)
	return ok && strings.IndexAny(owner, separators) > 0
}

// publicMailDomains lists well-known domains in which anyone can get an address.
var publicMailDomains = []string{
	"gmail.com", "googlemail.com", "icloud.com", "me.com", "mac.com", "privaterelay.appleid.com",
	"outlook.com", "hotmail.com", "live.com", "msn.com", "yahoo.com", "aol.com", "proton.me", "protonmail.com",
	"gmx.com", "gmx.de", "gmx.net", "web.de", "mail.com", "mail.ru", "yandex.ru", "qq.com", "163.com",
}

// isPublicMailDomain reports whether unrelated people are known to have email addresses in domain. This
// includes Google service account domains, except a customer's own PROJECT.iam.gserviceaccount.com.
func isPublicMailDomain(domain string) bool {
	if project, ok := strings.CutSuffix(domain, ".gserviceaccount.com"); ok {
		return !strings.HasSuffix(project, ".iam") || strings.HasPrefix(project, "gcp-sa-")
	}
	return slices.Contains(publicMailDomains, domain)
}

// OwnerClaims lists the claims that identify a customer of a multi-customer issuer, the recommended one first.
func (s *SharedIssuer) OwnerClaims() string {
	names := make([]string, 0, len(s.Owners))
	for _, o := range s.Owners {
		names = append(names, o.Name)
	}
	return strings.Join(names, ", ")
}
