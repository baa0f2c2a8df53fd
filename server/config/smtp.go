package config

import (
	"net"
	"net/mail"
	"strconv"
	"time"
)

// SMTP configures the server through which a node sends mail.
type SMTP struct {
	Addr         string        `key:"addr" help:"host:port of the mail server, such as smtp.example.com:587. Without addr, Keyraft sends no mail."`
	From         string        `key:"from" help:"Sender of all mails, such as login@example.com. A display name may come before the address."`
	Security     string        `key:"security" default:"starttls" oneof:"starttls tls none" help:"Encryption of the connection. Port 587 usually needs starttls, and port 465 needs tls. Use none only for a mail server on the same machine."`
	Username     string        `key:"username" help:"User name at the mail server. Without username, Keyraft does not authenticate."`
	PasswordFile string        `key:"password_file" help:"File with the password at the mail server, on one line. Keyraft reads the file for each mail, so a new password needs no restart."`
	CAFile       string        `key:"ca_file" help:"PEM file with the CAs of the mail server's certificate. The default is the system's CAs."`
	Timeout      time.Duration `key:"timeout" default:"15s" min:"1s" max:"25s" help:"Time limit for one attempt to send a mail."`
	Tenants      []string      `key:"tenants" help:"Tenants that may send mail. If no tenants are listed, all tenants may."`
	TenantLimit  int           `key:"tenant_limit" default:"500" min:"1" max:"1000000" help:"Maximum number of mails of one kind that one tenant may send through this node in an hour."`
}

// IsEnabled reports whether a mail server is configured.
func (s SMTP) IsEnabled() bool { return s.Addr != "" }

// isExposed reports whether mails leave this machine without encryption.
func (s SMTP) isExposed() bool {
	host, _, _ := net.SplitHostPort(s.Addr)
	return s.IsEnabled() && s.Security == "none" && !isLoopback(host)
}

// validate checks the form of the mail settings. It opens no file and no connection.
func (s SMTP) validate(k *checker) {
	if !s.IsEnabled() {
		if s.From != "" || s.Username != "" || s.PasswordFile != "" {
			k.addError("smtp.addr", "is missing although other smtp settings are set",
				"name the mail server, such as smtp.example.com:587", "smtp.from", "smtp.username", "smtp.password_file")
		}
		return
	}
	host, port, _ := net.SplitHostPort(s.Addr)
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
		k.addError("smtp.addr", "is not host:port", "write it as smtp.example.com:587")
	}
	if _, err := mail.ParseAddress(s.From); err != nil {
		k.addError("smtp.from", "is missing, or is not one mail address", "write it as login@example.com or Example <login@example.com>", "smtp.addr")
	}
	switch {
	case s.Username != "" && s.PasswordFile == "":
		k.addError("smtp.password_file", "is missing although smtp.username is set", "name a file that holds the password", "smtp.username")
	case s.Username == "" && s.PasswordFile != "":
		k.addError("smtp.username", "is missing although smtp.password_file is set", "name the user at the mail server", "smtp.password_file")
	case s.Username != "" && s.Security == "none":
		k.addError("smtp.security", "is none, which would send the password in clear text", "use starttls or tls", "smtp.username")
	}
}
