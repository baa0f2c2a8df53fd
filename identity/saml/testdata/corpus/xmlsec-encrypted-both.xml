<Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_response" Version="2.0" IssueInstant="2027-01-15T08:00:00Z">
  <saml:Issuer>https://idp.example</saml:Issuer>
  <ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#">
<ds:SignedInfo>
<ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/>
<ds:SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/>
<ds:Reference URI="#_response">
<ds:Transforms>
<ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/>
<ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/>
</ds:Transforms>
<ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/>
<ds:DigestValue>RDT+isi4bK68AUCaJYj+/1SiskW+k9a6VuVysVscnBM=</ds:DigestValue>
</ds:Reference>
</ds:SignedInfo>
<ds:SignatureValue>rcBjg5afluVyexo+a0f8QM2kLYgaik/cdYZ992YbVH2PZnIvVxJuzOhxJF70OlMS
ty7/NX026bqIbyhrKEqnP7GOlFHYQCzirEDV8TmNY75Dbkwup76MH8p0gp2bJF3O
yIC5GGJrFXI8MveFHjfSNXNjO8HQMETEpkAaHfvDr1mjbeRpvNF0E0fBmOoakCbp
bZ0OkGXa2PHraZf+vcPqA0yBHwTKlw/VOPS0Nnwc0NZjMQVmi1Zl8xiBbdisHVPZ
bEBBnbU4iiaP/Krp45dzgADFon1UpB6EbGYsN3pZNmMzh54UaYesGY3Qwa+6bpN1
oTSdNg0N1jKdjrRFCnmGiA==</ds:SignatureValue>
</ds:Signature><Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></Status>
  <saml:EncryptedAssertion><xenc:EncryptedData xmlns:xenc="http://www.w3.org/2001/04/xmlenc#" Type="http://www.w3.org/2001/04/xmlenc#Element">
<xenc:EncryptionMethod Algorithm="http://www.w3.org/2009/xmlenc11#aes256-gcm"/>
<ds:KeyInfo xmlns:ds="http://www.w3.org/2000/09/xmldsig#">
<xenc:EncryptedKey>
<xenc:EncryptionMethod Algorithm="http://www.w3.org/2001/04/xmlenc#rsa-oaep-mgf1p"/>
<xenc:CipherData>
<xenc:CipherValue>hvT7qSR+EqdsbfGjnmzUitDyNqFik/NXfcWm6R+yObJpJIquai3pIKXFZeTuWm/T
w9HkvRyT4d/Z3tYW7S+EvPib5LCJwb87WfDsqegfM9Z5l4nBqHVfWVpf2yY+BYQ8
2rqq3+YEmDVyRWyBWfI+LVF1vKd+tNdipvgrP+ksDpzDNw9V+CPxu+rJcHmBkyT0
/3syb2p9Z055IrsmKeR7WhdDeTFBPG4pcOLdS4KSynoszzrp+pL46q4KPgyskAhP
7Np618hHyS8vA5/RJshJyIbWTcm0YiZD4Pq5Vtinkp0bv0556RE78WYxvEZ673TU
jwVCFMgLJ9dbZ3vyiZ/QFQ==</xenc:CipherValue>
</xenc:CipherData>
</xenc:EncryptedKey>
</ds:KeyInfo>
<xenc:CipherData>
<xenc:CipherValue>Nso/UHLFpUV38np3rT8ts8HAjLVTlA9+pMh1zzqk8sXV/WGNfGlf9Gac0gMEOBKl
jRvvlODlE9zQkn02OMgcAMOtoZtP4pZGuVu/Ue1l/A5wKtKI+pRFLH8L0mPoGLbR
96ft95hNsFKjYojEOaFlG3FZIxTx14SZfEgOpl0adim4IyrcgD7QOhwj+zD3n8JE
veIDBYWZbJ7d0JqeGx/XQG6A2LFgTRI6N/X/Ei5hujdbxMLky7ayW1gvQAvPdgO+
/tV4pJ07ukvAkHAwz16ToyNrFvZZ6gktoRcFT+yLebe6tWzJ2flFkULmcF6GV7Nf
75Kzcd2yBdnWfOM9eHuuJf0yacQwx7o+M8vCRA/lQx5PWas2XK7pwBUbPrAflKCH
2vX1ve+wTXrV9MktZ5XmbP4vy+4Ij4P+4pZqxp7sIKQaA9alNQFRhhxHSqng6N6o
JIfvNWJ1T4roPaGEkownWzMa3oVTXT0Ba97frdPY9/YXXjDYtP5IRUDlhhY0e/0S
Ish4/TbHt2N+TknQPC9JXf609/kTzV8riqVYFNNZbzUPHU0LDO4vJGp2TFHxcsR3
/1z2QW7cCfCPNt5RWI5msn065LUba9G9iRBFb3YcmBCQLQ2s0MP1Fm2AehHEiRoK
9+GwCqLc1OwIP6Ho3AilSqKhiexZbBi1L7m+N5E1mJrOwBaL9k5CR7HueBidoSwC
3DweWiQyPo/LNGvY+7d0KkkIyhJS9k3h9kTrRb5WioqPtBXVcPeTH94r7nZjWkwr
Q1G6hPtdhvEgdskfLuBlb9hop1HM/f1dGIUjvaN4BQpvVrHkPxcmlrWNAXvrrKpT
81ei03uyk3epcGqh00ziE5D0UmZUzaXd/eYtITfkaaKhfJiGcS9SYU3Gcw/GKZzT
7NtltdKCj3JG1w2pHFdu1GKS76+jjWAhAjHiPWvVVIWjMBOw3yZJGveIb5hdD4bF
suxsrUqkT577IV8T0J0Sck29ESxQKYkcSpn9ViQsFA1KvGywQ/NHeMmPwBb1+HWh
pi5XeAUt0euvtZVNe2Q4b4X/j2i7zeq0jvM4KKuRkfpFDcXLaXegrLRdUSWutPNa
HGRBdea6KLPQ7zbS+geufRK2guYnyZtClG6jP6RMM5r/JwD8g6vNlUL8dPMG+fPJ
sxHQHQf/kLlcTcdZZN3GGMtRjuQMHnkvsVDnwEiZTj8PRSlUygdQofbw3XhuqkEA
exQ2oZHflA7ATVCFVU3USMu4x1eIsBHFz7hanOfED/5jqSM6mzB26HwPU4dt7ISY
h0Gj94HkYtbw6lF8X49RM8FWGLeVFYy9jNjVrifgF58Dkw7m1n7s7eAIFzqDJ2Sg
dJKZwUo+v9B7btMIO0is8JS9/YjTF6S16+NWc4/2L+S+rPLOMul6H9GLG2BxIa9B
KYVl2gedrW9bPZVYQ1kBn/jbcE695nz0IFNDYwehUB23jI8IGMIRkXmxVP9BfIx8
BQ71sPnMwZHJRYqfjYdRofRsR4wCasJrEU6dEnT7nSaNTnOH0uT04IGzmOpVfGnD
CS1XjBQcrJE1w5J+svm3GYSP2WBrdA+7RXa5Dr2wVIYSG5SVInLcGt1nQu2OOdtU
r8GsqcpycuVgsndEqLQFynVTKjAD9p5fSLVibTdEqRZsnSL7RM2iIfd/Lg4edSUe
Wz/XumByVy7kOA6kefbm6Q7m5jc/alXTcVjOZi+CX+YZnMmnijxe8A7jhZLv4QzL
pN/MTPeUNNdbllhR68ytAn1S2+Gmlz5EgvZUl+KS8kdRV/cpB1sI2s8N3a+hyO6H
LUaLaL2pd+CiBWkAAy171Z8Ok6AgwVzqcU3mbLT6Ro4xs40ZBloeMGs81UKpMRBU
oLcshSuK5wxYWwSlIwlSfDrEWaZ2x3xR9bIzALvwatgluLbU8VgqsXWVZCfYyIlB
o7aPMYiBD6+tb8qWmmns4drYWl+jPEombUQl/RIFsARkqaLyhj/9KZPzWPpmPQJY
g/sumUEsA3MV9yIWuaeCfjL5BmJujEeCzU1y2HgpmMfh+egqH36+ptgnmz5in+Ul
nOGm0Pb4/mZvZ8JFw9EXO5tbRYjouR9LzTgucZdBPt8uzeYfhyOZdqVS/s3mseyL
USQoGcNc0HtcRIVcSAVJ72prA+VdzbXDuAflHAKrAC4bN/YfX3JI5lHPblOnO3tY
9HUabwO0Ti6pNM4lagXDytytz01hHb4hCcV4YLUDIzPPm30a3gxubc6SJxUXUuL7
Z8CESKtlScgJhIsb+ahC633/pURt95wsyTU0Fue6OxCAESqEkQlhJLLQTah4V3Xx
/+w/NHJVRrtcsjtt2zvbhAxamo5mVR1a4tiCyH3qtbA9VTdW0jGv0xxyuCNzNA+x
bi89148/zKBYsD5YqNxx+2XMzMUtlQPd8fRp1hDJ56tZjzZm46xgaJTi4vJNde3X
aJX1YrRFb/r5hTiIF6X1P9rWllT+9ABwL+U/ZVqIPWpq9zB9GjmXAY7qa54S4hss
dLMsgkBsdi0yhDf9VdW1Kr3mOYXV3PyAgopaVaRgaSnTjH6TifF+G4FxChzNhVBp
kOALNyZZ9HMfF8h76uUIf4R62rXvhEzt/n4vAGXIvqOiI1OWE0lkAXnzkEkPKadl
a6Nc1Q0CtqGbiNwCXjA6w+/DjpgE4iyiRXDkzlHVisJkv6n6lYvEe95kAC08jqz0
cRIX750ALNm83FZYJieItTYcWYNULOQqrvWgIU3/U/SwUl2fZdUpRdez8kckttwj
GowpXvYmCvZ3aXJ5yZh45Zqvh+SzbtBE+T7/fiOrBHQ7goLwUjWb9ugTvvYd27u4
82Sj1ZSSUklvSLksURATHI6Ib2vrf3S+BPBNl2QbnYXT9vnbLStTAmMc6jpmWug4
SzHMDeWc0B9p/I9qPFt3YmlsHI8V2zbM7eEakWQWvhavvfKJ16sOh3sVWBI763Hi
rKEI7pgik3rTVcB7a+LzERVOs6ormvmHfQuUVvfMLoToX3/nQBeFsweEaNllzxUL
JvhtF7LGofiAOshkc+gnjs2JqFkF1ZRS6uWQmk1GAVA8zLF7uvsw0EtQ1JbTwpaS
7MyOvgiRkBQND0fczja/LHDFxDDQTwPs+oVY8HVRw26MDasSVCPBRYBHksHFQ7J3
4a0jj/qqV/HlH6jL6SSqeD/g</xenc:CipherValue>
</xenc:CipherData>
</xenc:EncryptedData></saml:EncryptedAssertion></Response>