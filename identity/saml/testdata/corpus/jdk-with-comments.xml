<?xml version="1.0" encoding="UTF-8"?><Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_response" IssueInstant="2027-01-15T08:00:00Z" Version="2.0">
  <saml:Issuer>https://idp.example</saml:Issuer>
  <Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></Status>
  <saml:Assertion ID="_assertion" IssueInstant="2027-01-15T08:00:00.123Z" Version="2.0">
    <saml:Issuer>https://idp.example</saml:Issuer><Signature xmlns="http://www.w3.org/2000/09/xmldsig#"><SignedInfo><CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#WithComments"/><SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/><Reference URI="#_assertion"><Transforms><Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/><Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#WithComments"/></Transforms><DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/><DigestValue>HDgifbLCB90BIKdYSHcbUYiu/T90oVBmj+9l93bCAmA=</DigestValue></Reference></SignedInfo><SignatureValue>ckDvza8xP0BJCNfXUjadknpu87wrQDUFDQs/0wOx1d/KD8id/KIx6YQYxOVzEMPP70FqlWDc0dtC&#13;
/TtbTNZmSxYX6r4zlYRZqdDIeJUTSwMSUqm9OinQ1QoagTK9/m6GRnvdHIbiVa3lyVq8M/QhALoY&#13;
RwuBSy31+vmUJKzKnQbU85tgBO3W8GDZLLs8Aj/sT1PlwxfKX+9qQfArpMbUG96ospiW1VPArqSw&#13;
4u5oHgH5lTBgMk9u0JZ4QhnxwPoMkoWhSrCURU2FsLlpsDS94XQjjrBBz3m04jDJBqynA0MTUM69&#13;
SLjH9XKgojELh+itONhzKF2hEjAYdLAX1KZFyg==</SignatureValue></Signature>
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