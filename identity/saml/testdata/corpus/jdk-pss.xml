<?xml version="1.0" encoding="UTF-8"?><Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_response" IssueInstant="2027-01-15T08:00:00Z" Version="2.0">
  <saml:Issuer>https://idp.example</saml:Issuer>
  <Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></Status>
  <saml:Assertion ID="_assertion" IssueInstant="2027-01-15T08:00:00.123Z" Version="2.0">
    <saml:Issuer>https://idp.example</saml:Issuer><Signature xmlns="http://www.w3.org/2000/09/xmldsig#"><SignedInfo><CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/><SignatureMethod Algorithm="http://www.w3.org/2007/05/xmldsig-more#sha384-rsa-MGF1"/><Reference URI="#_assertion"><Transforms><Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/><Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/></Transforms><DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/><DigestValue>HDgifbLCB90BIKdYSHcbUYiu/T90oVBmj+9l93bCAmA=</DigestValue></Reference></SignedInfo><SignatureValue>GxCgi5nLOeJ5jG1Y672Z7BxMKWjFHLwQq5zXEq/sZxeFoTOpn/q8VZNtlyFkc3CXftGdPeucQKHd&#13;
QTYvziFrCEzQbquTNAfAlBWrmtkMfawUWKXCtLClZouOa8LYjiJVIUmFR3AAIrY6Zslq8Jd0gU5z&#13;
p9ftoJmmYNfTI4HlR2j0bG3gxlgl2cDq3qQcFKWgX+scCPdEUJnE5GVxCcy33b6sWEYHu/anYV0E&#13;
8uuJO4+JXgO+aHwN/MKvBdZgRQqvxzozna3dsaTCHtUJVmxJPHYh6GU1j8h+YAIaoW2ZwV9i1Cvc&#13;
whaqrkZd3h/3hOXQEMvX4BXJptGUREF8wdW1vA==</SignatureValue></Signature>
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