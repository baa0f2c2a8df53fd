<Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_response" Version="2.0" IssueInstant="2027-01-15T08:00:00Z">
  <saml:Issuer>https://idp.example</saml:Issuer>
  <Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></Status>
  <saml:Assertion ID="_assertion" Version="2.0" IssueInstant="2027-01-15T08:00:00.123Z">
    <saml:Issuer>https://idp.example</saml:Issuer><ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#"><ds:SignedInfo><ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/><ds:SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/><ds:Reference URI="#_assertion"><ds:Transforms><ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/><ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/></ds:Transforms><ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/><ds:DigestValue>HDgifbLCB90BIKdYSHcbUYiu/T90oVBmj+9l93bCAmA=</ds:DigestValue></ds:Reference></ds:SignedInfo><ds:SignatureValue>U2FBepg/7PM0IoKTMqlJfvSj51AgjHwmUd5hKV5z3WX/0Kb0k+q+P0POHzlk8/hwSmg8WFfEkWClHI8myzg78JWwTyn1nHiV0UjJNemTerYxh8kkandaJ1flUcF0Y0JOAwMuA+v7hVGuJduYi2T2MkR8OnZuGLKVqqJU95NnbiBux67WkZjC12tCxbdbxjJjElu68daBUIVPcMA07k3puEsDLqEe7LzOb9hmJ4pNfjxjhC0CC6xPoev1WBZm7mh23l4houN8hQ/pcyXL8xQyAAqPGuAwb9Sf/imasGM518u8doCkZov2GV/w/eHvgb7gg0+ta5Mg301PFBcph1rNtQ==</ds:SignatureValue></ds:Signature>
    <saml:Subject>
      <saml:NameID>alice</saml:NameID>
      <saml:SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer">
        <saml:SubjectConfirmationData NotOnOrAfter="2027-01-15T08:05:00Z" Recipient="https://id.example/oauth2/token"/>
      </saml:SubjectConfirmation>
    </saml:Subject>
    <saml:Conditions><saml:AudienceRestriction><saml:Audience>https://id.example</saml:Audience></saml:AudienceRestriction></saml:Conditions>
    <saml:AttributeStatement>
      <saml:Attribute xmlns:a="urn:z" xmlns:z="urn:a" a:first="&quot;&#9;&lt;" z:last="1" Name="name">
        <saml:AttributeValue xsi:type="xs:string" xml:lang="de">Zoë &amp; &lt;Co&gt;</saml:AttributeValue>
      </saml:Attribute>
      <saml:Attribute Name="address">
        <saml:AttributeValue><street xmlns="urn:post"><number xmlns="">1</number></street></saml:AttributeValue>
      </saml:Attribute>
    </saml:AttributeStatement>
  </saml:Assertion>
</Response>