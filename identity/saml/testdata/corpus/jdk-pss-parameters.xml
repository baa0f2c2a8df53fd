<?xml version="1.0" encoding="UTF-8"?><Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_response" IssueInstant="2027-01-15T08:00:00Z" Version="2.0">
  <saml:Issuer>https://idp.example</saml:Issuer>
  <Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></Status>
  <saml:Assertion ID="_assertion" IssueInstant="2027-01-15T08:00:00.123Z" Version="2.0">
    <saml:Issuer>https://idp.example</saml:Issuer><Signature xmlns="http://www.w3.org/2000/09/xmldsig#"><SignedInfo><CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/><SignatureMethod Algorithm="http://www.w3.org/2007/05/xmldsig-more#rsa-pss"><pss:RSAPSSParams xmlns:pss="http://www.w3.org/2007/05/xmldsig-more#"><DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha512"/><pss:SaltLength>20</pss:SaltLength></pss:RSAPSSParams></SignatureMethod><Reference URI="#_assertion"><Transforms><Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/><Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/></Transforms><DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/><DigestValue>HDgifbLCB90BIKdYSHcbUYiu/T90oVBmj+9l93bCAmA=</DigestValue></Reference></SignedInfo><SignatureValue>yyzNoyL29LNPeB1O9ERFpBvyBp50+5XwjMW5nO5Nzz9jyyS0C8jaN3Bi1O+OFKAMOmBwv9oAvzYX&#13;
IkJzbjRbKSchZLa1hVuZ+GUVQplyZvZMCo157Ra0M+lIZB2p5J9VOC7J1POKi8YaE6V0WI41Qwcr&#13;
LQgVE8a7+tgfrnuRGCrH6W7YZ8UXGldH8Cw5ZamFQyB567a+GrmGWoNBFRCw4dDUP6rzdyrX/kkQ&#13;
MEP8c6xshKdUHerCx0xU21yRbFPuHWmj/QiEQzfHVjxtOZXd9e2joFXrDgdqhLtHhdytjmsH1rY8&#13;
J0WjN2RqEwKnOKTb2vOm3dmrrwMc6cd9XEYkQA==</SignatureValue></Signature>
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