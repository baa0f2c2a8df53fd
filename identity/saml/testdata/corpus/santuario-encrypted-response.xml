<?xml version="1.0" encoding="UTF-8"?><Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_response" IssueInstant="2027-01-15T08:00:00Z" Version="2.0">
  <saml:Issuer>https://idp.example</saml:Issuer><ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#">
<ds:SignedInfo>
<ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/>
<ds:SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/>
<ds:Reference URI="#_response">
<ds:Transforms>
<ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/>
<ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/>
</ds:Transforms>
<ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha512"/>
<ds:DigestValue>RH5fSh0pJhcbuCiGqem+1XLOC9wCra5/ofh/QycrXh3gd6igOvjcoZW3yXE4mvuz2lfeOjvSXQNa&#13;
QnXeaqTeRw==</ds:DigestValue>
</ds:Reference>
</ds:SignedInfo>
<ds:SignatureValue>
lSdef7TohM1aF8iTdzYcTorc0EE6p1HA1EhGOGhrDuFx9WVDRFQGwtN5Q5jHnrAykclzct7sscSR&#13;
Q3SAliuLGWVWH2plV4XAMgdSYbYv41oHdu9Lke+Fv4Wq2nxnKeZLzimTEyoz3ycQs2BeWVypw8tq&#13;
CuDM1QMA5jYf0cPJcBNGPtYkaLgD9IsC3bM+r9P0Ey45dBm90izwIx0fvwntxVblSGfHuZHMPPkh&#13;
ikLbeNcREk6QrjCdNoNWhDBGNwXADUCjNS0WVRAhKit3XRewpD6wmi3vFw7ykEX1wKLW2ZS6LJi9&#13;
4DnzGkHv1iAv08FWOrtmLyTi5sRPKaFPPnpZoA==
</ds:SignatureValue>
<ds:KeyInfo>
<ds:KeyValue>
<ds:RSAKeyValue>
<ds:Modulus>7DxmHG82ylkRsfFnbRbRZqC7VxqecJdCyZtDrM2jCVMOdkLzuHZHkL0K9ztb7PZkfCQpQv5cBiHe&#13;
VTo7n5eiYt+j8VPhVMSbw4Bh3+w9zeDcpnPthJCDXnwCCntyQlLeEhWSP9XxIJNZVvGWb5zg6nHo&#13;
sm3qcrW3UwxIVsVOwe9l2hW8cQVDK4sMP3UwT7Qr2zP9HeytTRXsFqCwJP5PfK7sSqNaT/8EcW34&#13;
YAhL1dtostiGzNNgWrVH8PF7JdpbQDtOZtKsn3+fcA4fVAZAOsskc6rokAm4UHYmsczKLxTSvhas&#13;
MwHuBZbnPzC/65Pk8AQIgck9MJpWmq7ADEeXtQ==</ds:Modulus>
<ds:Exponent>AQAB</ds:Exponent>
</ds:RSAKeyValue>
</ds:KeyValue>
</ds:KeyInfo>
</ds:Signature>
  <Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></Status>
  <saml:EncryptedAssertion><xenc:EncryptedData xmlns:xenc="http://www.w3.org/2001/04/xmlenc#" Type="http://www.w3.org/2001/04/xmlenc#Element"><xenc:EncryptionMethod Algorithm="http://www.w3.org/2009/xmlenc11#aes128-gcm"/><ds:KeyInfo xmlns:ds="http://www.w3.org/2000/09/xmldsig#">
<xenc:EncryptedKey><xenc:EncryptionMethod Algorithm="http://www.w3.org/2001/04/xmlenc#rsa-oaep-mgf1p"/><xenc:CipherData><xenc:CipherValue>khi0bqa7kuXCL+5jjeRjAlxxgf1u+kWii55opaknDB9InfHiV1zQ9Mp14N5gsEOJue47uOEeZ9do&#13;
meGv/P58e6uLyhoxsmJDePJiMjM7nMotG3y56ILcWDW1QgaSzU5Ok725iMMOP/ZVBDBRcElndDK0&#13;
Acrjw5JkBEXSy6y7Q/iTre9LluiGu5xInDSPooTlUHXok3xcDLdfb+onk2K0x47Ti9qvVH3wAzHE&#13;
ZXbPV4HeBMa+HsBGG62L2AO73NUI2iQy2i+ClS+O9eBAgU07n/5bjJzqezMaXei+lmqBbKPw8oGW&#13;
BBoKorTSeqID3UKoOgCxxufAY87sNbt4yRX6Pw==</xenc:CipherValue></xenc:CipherData></xenc:EncryptedKey></ds:KeyInfo><xenc:CipherData><xenc:CipherValue>dLyvbS1G0GOiYoM8ikSl05j7/RaVtbL0yRCN/hj23tzWqm0njLwhEBh8wqnXbcDoVJ+gTSAJPjfa&#13;
Fz0V/lorzqzNUsg4uSigxq3QEvv3tTp5Khwn5XXZSQWm/DDAIB2IKwFtoGrmvhURN/YR5X9BcKZ5&#13;
HlvRUSBmMrE7vjUX5uE7ByC+bFgHc2yi1PrEQdVBiP50/fcyBCVld40Re3dZJO0eYRHsKA7LlEOn&#13;
uoCqKOLzUKtGwZ/9o9DDP9sB9NCsKEa84roNZgNda1AnRxDMgUlN6KsaWhEaoGG6vIwIeDnCyV4U&#13;
Plta3stSpRRIA7I+Ucu0tH4mzS3mH5yrp0Cx3Tzu5qy8nI8Oj7k6KVt0r1hBZdJg6H83yNeKtMG5&#13;
e3WMKc4OM0K5///MHzDFIqmG45N9mrJNyLbJbPNqdzOJqhIYqhbAjf2jsbvolwfBsnC5djV+Te2v&#13;
TKfZlnvrgxwxsTd5FCD3epJI7nqL0aI/DuFRmjGV8hn8+6E9kcKPpImT7EyepMBz2n/96slqdRoy&#13;
nwvTWc+5ZLKNxr0EV+/wqC6TmSMnF6sgOJNlY1ivb7Cxe12/PyLKS9FzvWy/TTbGM0cKZrFjHd0r&#13;
O/G9zzRqi78Xs3Uw6NvFacdVc1R5fQmId6VFvEGoJFG/nwMe7PlUQGlnST7bmFcjuPs2ttq8pcZX&#13;
CFmYjCN5zXJxRlWZRBaGBMiBYi3R0u8DEMqCTaGFhfyekAX5rKLu/bZ3KebuwGZUV9vb/1B6G88A&#13;
sof9YmyqR/qncQENVwmQQJ3B8zJuaVQm82vzdzIa1Ox4NDprR3O/WyUoD/zIPGv/kNg5u6b6vN7T&#13;
+k23p/w8KiqZk0tr1tQPdmGWd2MBziVlEHVMyv1KAGHQmMf6V6gzvCJjqTVw2QQLJgZaqg48/xKK&#13;
pxrHupA9BUMJdYzsHKjuc0CpIZBcEBJ8150WU+mEI2MpiIvGNrvV3KQwmQ1LisxyQGZPtuhVlvkP&#13;
Fxo0r8yt93rp5Romvu4zyvCVKpkkJgoS0PSTUZO6chJP0beQJ1hK0uq/VLRnxCRGXBsldCV0bncP&#13;
952BARVQO+10pfw5/ObEc+zhepQOOs4j2sR17cLvAxnz7QX5J/TZQ58N7qKcUGVFDZxm2YNJyUvw&#13;
w5pvfVnczYtpFYjS/HZkvDEK1/4IJzO3KGCF7JoO6XG9SwAuFs6uLQPSfFZ9k27Mc7luqDHDa8j4&#13;
AC3YqCInWCcNFVohnLDxeYuR7HtHICBaKSaGrfwoIOwA0UGyjdj3WMdbqB2n3fWb77b42FIpXZ8g&#13;
LKIV3BZgcOElLc/kI1lCN1zFg28xopWBz6EWRSVDi7pW/74yEhw9CN51y4Z4gGcJfHtO2vHESO/h&#13;
D2wCo+bxQtVv7bbWs3fgttcXSNpK2YEhe1gmwH7MZtVioBHjiPBisscGl3QkiwXzYhAa7IGXJ18F&#13;
eQRpxLfgTXNVEaUytO6H0TXovRdwj4wb3qqIpK1mX2UgtsFEfgUVF6YTWJm0T1YsGWI5RMaLvERs&#13;
hw==</xenc:CipherValue></xenc:CipherData></xenc:EncryptedData></saml:EncryptedAssertion>
</Response>