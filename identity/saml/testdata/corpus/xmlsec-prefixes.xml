<Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_response" Version="2.0" IssueInstant="2027-01-15T08:00:00Z">
  <saml:Issuer>https://idp.example</saml:Issuer>
  <Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></Status>
  <saml:Assertion ID="_assertion" Version="2.0" IssueInstant="2027-01-15T08:00:00.123Z">
    <saml:Issuer>https://idp.example</saml:Issuer>
    <ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#">
<ds:SignedInfo>
<ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"><InclusiveNamespaces xmlns="http://www.w3.org/2001/10/xml-exc-c14n#" PrefixList="#default saml xs"/>
</ds:CanonicalizationMethod>
<ds:SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/>
<ds:Reference URI="#_assertion">
<ds:Transforms>
<ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/>
<ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#">
<InclusiveNamespaces xmlns="http://www.w3.org/2001/10/xml-exc-c14n#" PrefixList="#default saml xs"/>
</ds:Transform>
</ds:Transforms>
<ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/>
<ds:DigestValue>bX+c64kMw8OTlpJDHN2hZKQl6o9KMAnO3qJjtqkQL3w=</ds:DigestValue>
</ds:Reference>
</ds:SignedInfo>
<ds:SignatureValue>y0rd3yB3FtG1F99PjPtIPVc+YGswNZ1qEW4oRd4dE0MnWDquP8CPPt1n/izypi+q
QYAXMLjcZEaa4ZLB0ffDp4T7KHxeXCnbgppu4JeEMJRXHemQYNgA7yr/Lcjl81NH
mGtB9BRfE3kBr54AncMbrDC9CWPO2SZ3Fd8ETusbt63QNvjwGLbrDV3L9YCaVrFV
3qD4OHqu/wriZfYxlniqRpHuEH5KKmaXP7j6OQEsGUEqMQ5ffhqRg7FGWDpN/3S/
wBFDBkoN02wNCoogetxeTXfabGEA19xDR3df/Z2gQZX7DBt+VOhQO6Xuz1C9g4mK
vl/26NZGiz//gDVUT/4B/w==</ds:SignatureValue>
</ds:Signature><saml:Subject>
      <saml:NameID>alice</saml:NameID>
      <saml:SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer">
        <saml:SubjectConfirmationData NotOnOrAfter="2027-01-15T08:05:00Z" Recipient="https://id.example/oauth2/token"/>
      </saml:SubjectConfirmation>
    </saml:Subject>
    <saml:Conditions><saml:AudienceRestriction><saml:Audience>https://id.example</saml:Audience></saml:AudienceRestriction></saml:Conditions>
    <saml:AttributeStatement>
      <saml:Attribute xmlns:a="urn:z" xmlns:z="urn:a" a:first="&quot;&#9;&lt;" z:last="1" Name="name">
        <saml:AttributeValue xsi:type="xs:string" xml:lang="de">Zo&#235; &amp; &lt;Co&gt;</saml:AttributeValue>
      </saml:Attribute>
      <saml:Attribute Name="address">
        <saml:AttributeValue><street xmlns="urn:post"><number xmlns="">1</number></street></saml:AttributeValue>
      </saml:Attribute>
    </saml:AttributeStatement>
  </saml:Assertion>
</Response>