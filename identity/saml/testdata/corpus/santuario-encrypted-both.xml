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
<ds:DigestValue>X33ITTRkiq/HTipmZQ8DnWoXjfwtjhQ/3rvI2Fo9qYPRgUG8Y0gd0rDi/UmTo0BV0VKpekZ9a0T1&#13;
0vyYwmbinQ==</ds:DigestValue>
</ds:Reference>
</ds:SignedInfo>
<ds:SignatureValue>
seJXLuXIvW9N+RDRyV0No4fzYavDSQlKepwWHsVNYRCDQSaT7jD1J+rVv0lNDgMe+Se1ESo4yBfA&#13;
/uXwicvldk0WbMwIqpXDDINVRLrNHPT+8YnVQuBNmlycKwCgJtbqdyIoiYOjC/2eatOUDDGkm4NJ&#13;
CheR4fi9pHogixeOLp37i/NPXKQrfAYbQIU47icKM/CAy8anuaAMaVtInakfZVHJnkfJAR2LqXWW&#13;
uoYb0WGybJS11zStRYDPl4dAfi7n0FaQ2LIRegPeYVg+YUPjHKcdhxJ+w1OBXbyLT3P1w5264h6B&#13;
XIYZKIpsTO/xPlliowPkUqXqs6C8+acUfWQx+w==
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
<xenc:EncryptedKey><xenc:EncryptionMethod Algorithm="http://www.w3.org/2001/04/xmlenc#rsa-oaep-mgf1p"/><xenc:CipherData><xenc:CipherValue>rV+xRlVodMftxE5HhB+XP9AKZE9raWXEFZ9K+5tm4a47Fleti2TbZ54+NVKvJIe72CaYCixyy3tl&#13;
WsW90PcotSHgWzjkVeGlElyo75SOP3xqZD8jRNoEiakfNxxRbFoSjxIsu3Ke+i0ySBv63AalwjcC&#13;
6dPPsUo/5DznTOO0a9I3/kJPZvClKKIHO55qVlx72jqqvekSur9RMUM8XKs7x2qubjsZ/f/yv8xu&#13;
fk3RRXoZcULRv+mxUnQoC15TmnAaGQB8z7Gw8JcbD1QWOewPqAdVYY6Ibk78bK35eCR5x7q7zBcj&#13;
aO3uUUSPmJ+3G0Dpnriqv0ZlKoMglMrR63lAZg==</xenc:CipherValue></xenc:CipherData></xenc:EncryptedKey></ds:KeyInfo><xenc:CipherData><xenc:CipherValue>R2inN6+4LS3ildSGxwmqo2jveruRknLt35F9wSHO9rmY6PSAQuPsAQjxo/OIZfTwQ7Z67AJaxM9c&#13;
1dV4aXoagh3VH5EDIyAWije0PPjAclzfWMsHr9SEYDbf5yXBdfUoB9z8avr2jBjTQUJzWE9Ok4W/&#13;
pnAc7u9kMI4NDgk+LD7vmvrsD0QgANZhTgHhKxVcoqk7EjQdH4nJU8HCE+lYQPUfZHzKsF5a9CBI&#13;
A92wIP8DarEWE76stCLnOMosDm4oCjBZqjC6DH6P3EH3A0v31B+ObbvdmwBna3QfU6B48bMPO3jr&#13;
CN3u0Da0BjYzne3307Geck1/8YOI8bLlMWkiDZbqK5sOVDXI+lGthRPPWLAag1PEDDpasz+33KNB&#13;
cu1DZ4EtiGp3ekpUIbI6H/7mY8hb+BgxvaqljPCsVnp2OBVn4HT9/HqU/2+YvMxwATlOuX4nWGQ2&#13;
lLFCEZZW4Vi1XbiWm3O9OcNcJTSHUfZGGGbrteElervwVJYPOfrHAKLkmrv8+oXWOh4CsMje5RT1&#13;
NU0M8doWpTDzS3+mxK28gr/MCiQBTAfeLpGkOKFvzDSdPsyD0vOoPDKvcCNqesZqhh5oZoCD9cJZ&#13;
BYZtukSHHXuQNY0NF8o6PeDIqpQiMBmFleIuuOiCpnJqE2bcWoCyOnNPuGV5Ii+OjJoQiy+SITr2&#13;
P0v/xug/opuS1rBKAkOXot5Q8MVhMx1SVLCZS5F0RBMELX5CkJ+D2QkrL5weOAcnMRK5rUPUckFu&#13;
YLCmDhjFPNsovuMITzUi3hL8nBbC/QmwZhWBI47/3Ih3Zjia0nCJQW4XZyFsvyp8pVWNiTQKeBcg&#13;
QxFp6ZfZluFgzxIljXdmAyCbEPGY76RB4g54GbUmI0J82cjnWtWAyC79jXDcV06WBnH7ccnN3Wjj&#13;
i2/QqUfgKP6yPLBhYBxlB+JSMxcol/EJj5I5UnvZqaZ+4ZliZh+uM2zVczotiRcQ99Mf/qDsrlnQ&#13;
4XKIcOh8VwaLkJ4vnOypg2gkSAUY6f3GbM5kFWVHlr583blJVmHGL19oowgbeqZjTZRi89OE7Qtm&#13;
0m0pvITNi3B8+YboP7l+9SzqbqUAojXit1r+2JMJDNJXYYC2j97du50jueFEA3sj8DXrjOORyJRx&#13;
nhaMaPUW8MQURjtVxUSK8TQYncJVCPEAMLechZVQOkM9ojsSolpEUTGe4yJFvd6tKDEQ9vbRJHGG&#13;
GIU6HahubOQ/cZ2hxOqSBFYbtxeUBitq2hJ3RicWP0XWOA+ktIxsvJnHU/EfZxevbhh0raf27kIg&#13;
4C9Nbl/vgMIaKsSHOV+eQ39lo8LyMLbPs625+BPaIxTWv/nVEh+N8SlrKBhulNtaFaP2SSqp0TAS&#13;
14qGHA8SRaLe3oSjKQMsNQ39E1+9O1tbXqeLyIx5kChAyIN9UBci9ILrquiFLzDQQ91JxsX7TEAk&#13;
wEk+QQGLzZBVkxfHyR641/rdUwCBX1a26gjS1OXwoBIARtoINI6/TPO6F5v6uppHpQlfH7h8Pls+&#13;
5ym5byglBg3+AFqPs3Q6TBRSDXsiIq2p6GI3lpBDNQ0YbPBqwZHzG+55N4arrcbU1J230Wv0B8gr&#13;
vIc9Jvb4Ewi601frYJKgpp/H/N097jw5DyCPjqLLy7ixlIG9tMg3Y88UGlGuc2cqwQBDKmSs12sU&#13;
2kbP0IXVKRSV8ed7jmujvL8HVeS+9+nlxEo5S7apKUoSM2M1qs+Itz54d4U1CqbH1PdhwcKf+OSE&#13;
bNrMHzAzc0QUSv3YVmU2odkH5vGTzQlbZMZmAV8Vh8sEeh/5fOAYlkJ3VrL0Pl/b7Qjl6dx7bvSa&#13;
15V3zAt0HuoRVODH+VazouIqiNT8dbj1Jezz17yG+j7EDUhthimWpdXNLpvKc4KXJva/foBqznyU&#13;
zXfbwbUxmn4vvB+u0xWeTkpzGlvlE2QiEYSZqTy2vepmJeZgH6BbYccKoao8ob0dVU8dG/C03mp9&#13;
ktGNsFmxHq6DwdoBtDkSDLg/RbuyWMM0/gB6YPuMInw5YNR6NwS3KtJMB+t/c3v8gGPRhXchbR8J&#13;
0QfAYcNx+g5vcfglD+lZEHORJJHv8ED/1Vxw2S16Z/3RQDG150FMQUluAZRoK+iTs9oBUqJf+SnD&#13;
PhrfMycOVnyJJfUR6MyxRgWtsBZ0l1BoCCIcdPPi0tYVWS59hINWzmgsXaqAY5qJOD59/FTEevxz&#13;
NLBohCert/H2f3M5Kyx04MIIc1gQG7gCKe5hnhrKiXWsTQuCXLFfNl85W1NcEKoc2Fws93toW5Yp&#13;
mi6bsipczbyy9cKGkkqdc24+MijZwsRtqwXP0GPHuSpG9WNezlQYOoUIk9JuWWl5CR0kV4KiiZ6Y&#13;
51+ohEgYdFmFKecSsHId7YLRE5OEI9jrTqyuHKYyIDsTOHrTFCl0JrcY/U3Kvy/uP+1yOl/4iQMe&#13;
DDr5MPWYLCOnlkilwW0cK6bmV5lim1Jeu+CkPDRGnfO8OR2tlOtMCgBBbapEpz3y+5iyERCm3fGA&#13;
vx6CscSb94LkmTuUZ4O+Ywo+DwRcDFm+EYIi08WDg0aEkT53eUMSGlQivShpfNXbSyHDB7Pp5Tzp&#13;
Od4ClZbGnRlF8+fc9P4Y08LD9aeJ6cFvOT3bfLM7H595fa9oDiehuuheE8OWR8JgKmbtbVE/nN30&#13;
P5rbC99Gg/DNZOq2zllIBGr71Jrl/Z6+Nbxn/HeJ/OnqQsCm/2OpKI+J9dOzGNVffx6owOdhUbbu&#13;
zeeKOWLUrvIHudAAANWRLPMYgnOBPwNb4JYfjeSkbpISuKcE17VKb2Rnj0O5QdQUtwiFNvMOPgcf&#13;
e4LnYJ4RoBMX9+vj4DC5vFx/r3K+cgj5F6ABPCGS+NyXsPxrJ2S/1HdrYwz0BjUTc/MEIXl67ohv&#13;
y5dwiQ2w4DgU1pZnxQK7txnBVOMwoYKn9TUj35BunQxK6TDRfomCL88R4d/aiO1D/+cGUpgHRhDw&#13;
H76yXgz1bYE5y5Z4ds1sFvOs5qCs/58jL2WPY8cH2JggvJSmIVQLuvk8RgPGpGxk+47TdNta3k7S&#13;
aK+JZXMo4dMshTESnDAOeNqMFnerbkGjeShxt8VaEU4LR1kKstWLBMZXCJclQCfs/gBuenTAmhw+&#13;
qq0QIbE9WGMPFm1vatYCVUD0fhm2hNg/GAXuGEiLdXXT673/wh5IwIqxC8a4qxKCjDLuu2UBU0Nb&#13;
DKbDIo3epRyl/i+3poFgpHjgLrfjRktaDefAoVVjiWMiDTYpp+zl4ZCIYVc1tuoXr9SqRHYkBDGI&#13;
1G1hUFEN58orLU/jRw/PcEVH99Bekg8+5vMP7Yu5eHEkVINCBHNlrOd1Yhm1c3r44AePKqeGGpYo&#13;
FAkkYxOza80IJK49B83O4xa8N4r9l5Pgu7HU/Y5+8vlQZhBoVOb/28jP8IuC7z9djWV8jQjQ6DSj&#13;
4PldBuEyc9iYb9OgHcs8DVKgozLBUMunigRAj8BI0wC3F6RNxG49W58auX5DZNwq++8HgvDP6wLI&#13;
G8MuhsDHP3RQQww4CuLT0mi+dRKhoFBfB9OoW9MT+1IU4V5xSwa5jq/YADWK/SfOqi3tnyw05TyC&#13;
AL1gOXVXJqkec7jzYUmkvEZCJflCxDKCHVEzGjY+Omc5JQmBpVR16zU0bfVg8hElbHywJOH+QNFC&#13;
gZz5iNJ/evG5nEKfY1a1WCZunNJ2PX8iaTcqAAchxVu+yq/Fnv6+1wItLzeWbB/EPTLSo9/NvTEF&#13;
va9MZYUPNmZIFmfr0zjeb8jUFV4IUOZ24E4OXr4GE4eg9Q0aKGPAR3lE0dXXLUTmFBgoOlrXKvfc&#13;
nnyJ2moH8rnLj5Jm/c7FzV9wJYWB0l419qaoacStiJNNb+WeCnp2jK3yuQun/eC0NS5+Zzs4LH48&#13;
hz77joUBjk9HWZmflC81fbfyWNyblbIpbNnTiyPPIUa/u+D0sZAR6YWb1cfVOEgDKjKryTK0yXTt&#13;
hTNpYxhDRUNHCOhH0OZrvzrtK+FJWgjDEnc0gu/thu7iTS+WUzpfrz2mlrznI2SDv7rqhFnIf92n&#13;
L2FE2cP4wEE=</xenc:CipherValue></xenc:CipherData></xenc:EncryptedData></saml:EncryptedAssertion>
</Response>