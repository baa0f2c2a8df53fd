// Writes the messages of xml-crypto and of the package saml.
const fs = require("node:fs");
const { mock } = require("node:test");
const { SignedXml } = require("xml-crypto");
const { Saml20 } = require("saml");

const exclusive = "http://www.w3.org/2001/10/xml-exc-c14n#";
const template = fs.readFileSync(process.argv[2], "utf8");
const key = fs.readFileSync("rsa.key");

function sign(name, signatureAlgorithm, inclusiveNamespacesPrefixList) {
  const xpath = "//*[local-name()='Assertion']";
  const signer = new SignedXml({ privateKey: key, signatureAlgorithm, canonicalizationAlgorithm: exclusive, inclusiveNamespacesPrefixList });
  const transforms = ["http://www.w3.org/2000/09/xmldsig#enveloped-signature", exclusive];
  signer.addReference({ xpath, transforms, digestAlgorithm: "http://www.w3.org/2001/04/xmlenc#sha256" });
  signer.computeSignature(template, { prefix: "ds", location: { reference: xpath + "/*[1]", action: "after" } });
  fs.writeFileSync(`xml-crypto-${name}.xml`, signer.getSignedXml());
}

sign("plain", "http://www.w3.org/2001/04/xmldsig-more#rsa-sha256");
sign("pss", "http://www.w3.org/2007/05/xmldsig-more#sha256-rsa-MGF1");
sign("prefixes-at-method", "http://www.w3.org/2001/04/xmldsig-more#rsa-sha512", ["saml", "xs"]);

mock.method(Date, "now", () => 1_800_000_000_000);
const recipient = fs.readFileSync("recipient.pem");
const options = {
  key, cert: fs.readFileSync("rsa.pem"), issuer: "https://idp.example", lifetimeInSeconds: 300, audiences: "https://id.example",
  recipient: "https://id.example/oauth2/token", nameIdentifier: "alice", attributes: { name: "Zoë & <Co>" },
  encryptionCert: recipient, encryptionPublicKey: require("node:crypto").createPublicKey(recipient).export({ type: "spki", format: "pem" }),
};
Saml20.create(options, (error, xml) => {
  if (error) throw error;
  fs.writeFileSync("npm-saml-encrypted.xml", xml);
});
