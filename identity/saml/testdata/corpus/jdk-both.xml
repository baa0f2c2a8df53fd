<?xml version="1.0" encoding="UTF-8"?><Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_response" IssueInstant="2027-01-15T08:00:00Z" Version="2.0">
  <saml:Issuer>https://idp.example</saml:Issuer><Signature xmlns="http://www.w3.org/2000/09/xmldsig#"><SignedInfo><CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/><SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/><Reference URI="#_response"><Transforms><Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/><Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/></Transforms><DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/><DigestValue>C4ym6OFl4eVJ9rz4j6KdxG53UDYeMpK8QTWZZOQmuy8=</DigestValue></Reference></SignedInfo><SignatureValue>DLwio4iYcl2o5IPAUtWA7O2i98+2b34K2xOcn1p++tPK6ai+Bz/EepNiTQVv9J4HeFfelAjJO9LX&#13;
3RqxH5Ri6btgQJdSnObpRlVG9pxfw+svhSuiyCQqFd3RGLg8c/ixUfOGl+KQk+Wss/RdQIg/PEun&#13;
Bn7FBiwkWkTWK2vugwRTDii2TwanIFw3x4HLob6TKeu4xC49k8BW1P46ULW7mQdV53TMrPeubNWD&#13;
KdjXpW4a6gpncjdcZDBOKmd7iDNXSjf/dpOFH8x8Z8OHiTYNYostHPWknKZm2E4r7nzt4NPmy3QN&#13;
J/9gme1yrAkun7x7Zl7U6qyMa4yG83456AL+jg==</SignatureValue></Signature>
  <Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></Status>
  <saml:Assertion ID="_assertion" IssueInstant="2027-01-15T08:00:00.123Z" Version="2.0">
    <saml:Issuer>https://idp.example</saml:Issuer><ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#"><ds:SignedInfo><ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"><ec:InclusiveNamespaces xmlns:ec="http://www.w3.org/2001/10/xml-exc-c14n#" PrefixList="#default saml xs unknown"/></ds:CanonicalizationMethod><ds:SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/><ds:Reference URI="#_assertion"><ds:Transforms><ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/><ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"><ec:InclusiveNamespaces xmlns:ec="http://www.w3.org/2001/10/xml-exc-c14n#" PrefixList="#default saml xs unknown"/></ds:Transform></ds:Transforms><ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/><ds:DigestValue>bX+c64kMw8OTlpJDHN2hZKQl6o9KMAnO3qJjtqkQL3w=</ds:DigestValue></ds:Reference></ds:SignedInfo><ds:SignatureValue>vlFgKQ1hB/hhFMNlKdggvuQdqM0hctS4nn18hpHejGnb4ZYDAc0Teedvx4Wa88cS+bBoF1fGq3Qc&#13;
8XWgzhUjLe2IArn2ZGIfUf9DLxxMO6elp+JeoEFapXhitn/I80u/R0B/nJrhSkMstnHPomDk5wpe&#13;
i4U8dlh2NzzvgpX1CGOJZYrf7LBVl6BrTKwhOIVCbUBIBy9xiXQ8b2eNfmYVawAszzwWUmCnTDRJ&#13;
mrkzOJuwkIIPhb9oD54C6msBMCfuutzdB9OV1KAp/v5x32xNvlPKzPe5G8+tGI7gYnesDsVaPdXm&#13;
bahHkR8hh1lns4cliSUzOByfkkWdREziGO5/YA==</ds:SignatureValue></ds:Signature>
    <saml:Subject>
      <saml:NameID>alice</saml:NameID>
      <saml:SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer">
        <saml:SubjectConfirmationData NotOnOrAfter="2027-01-15T08:05:00Z" Recipient="https://id.example/oauth2/token"/>
      </saml:SubjectConfirmation>
    </saml:Subject>
    <saml:Conditions><saml:AudienceRestriction><saml:Audience>https://id.example</saml:Audience></saml:AudienceRestriction></saml:Conditions>
    <saml:AttributeStatement>
      <saml:Attribute xmlns:a="urn:z" xmlns:z="urn:a" Name="name" a:first="&quot;&#9;&lt;" z:last="1">
        <saml:AttributeValue xml:lang="de" xsi:type="xs:string">Zoë &amp; &lt;Co&gt;</saml:AttributeValue>
      </saml:Attribute>
      <saml:Attribute Name="address">
        <saml:AttributeValue><street xmlns="urn:post"><number xmlns="">1</number></street></saml:AttributeValue>
      </saml:Attribute>
    </saml:AttributeStatement>
  </saml:Assertion>
</Response>