"""Writes the messages of xmlsec and signxml."""

import copy
import sys
from pathlib import Path

import signxml
import xmlsec
from lxml import etree
from xmlsec import constants, template

SAML = "{urn:oasis:names:tc:SAML:2.0:assertion}"


def assertion():
    return etree.parse(sys.argv[1]).find(SAML + "Assertion")


def save(name, element, **options):
    Path(name + ".xml").write_bytes(etree.tostring(element.getroottree(), **options))


def sign(element, method=constants.TransformRsaSha256, key="rsa", form=constants.TransformExclC14N, prefixes=None):
    signature = template.create(element, form, method, ns="ds")
    element.insert(1, signature)
    reference = template.add_reference(signature, constants.TransformSha256, uri="#" + element.get("ID"))
    template.add_transform(reference, constants.TransformEnveloped)
    transform = template.add_transform(reference, form)
    if prefixes:
        template.transform_add_c14n_inclusive_namespaces(transform, prefixes)
        signature[0][0].append(copy.deepcopy(transform[0]))
    context = xmlsec.SignatureContext()
    context.register_id(element, "ID")
    context.key = xmlsec.Key.from_file(key + ".key", constants.KeyDataFormatPem)
    context.sign(signature)
    return element


def encrypt(element):
    wrapper = etree.SubElement(element.getparent(), SAML + "EncryptedAssertion")
    element.tail = None
    wrapper.append(element)
    data = template.encrypted_data_create(wrapper, constants.TransformAes256Gcm, type=constants.TypeEncElement, ns="xenc")
    template.encrypted_data_ensure_cipher_value(data)
    info = template.encrypted_data_ensure_key_info(data, ns="ds")
    template.encrypted_data_ensure_cipher_value(template.add_encrypted_key(info, constants.TransformRsaOaep))
    keys = xmlsec.KeysManager()
    keys.add_key(xmlsec.Key.from_file("recipient.pem", constants.KeyDataFormatCertPem))
    context = xmlsec.EncryptionContext(keys)
    context.key = xmlsec.Key.generate(constants.KeyDataAes, 256, constants.KeyDataTypeSession)
    context.encrypt_xml(data, element)
    return wrapper


save("xmlsec-ascii", sign(assertion()), xml_declaration=True)
save("xmlsec-prefixes", sign(assertion(), prefixes=["#default", "saml", "xs"]))
save("xmlsec-with-comments", sign(assertion(), form=constants.TransformExclC14NWithComments))
save("xmlsec-ecdsa", sign(assertion(), constants.TransformEcdsaSha384, "ec"))
save("xmlsec-encrypted", encrypt(sign(assertion())))
save("xmlsec-encrypted-both", sign(encrypt(sign(assertion(), prefixes=["xs"])).getparent()))

for name, method, key in ("plain", "RSA_SHA256", "rsa"), ("pss", "SHA256_RSA_MGF1", "rsa"), ("ecdsa", "ECDSA_SHA256", "ec"):
    signer = signxml.XMLSigner(signature_algorithm=signxml.SignatureMethod[method], c14n_algorithm=constants.TransformExclC14N.href)
    bare = etree.fromstring(etree.tostring(assertion(), with_tail=False))
    save("signxml-" + name, signer.sign(bare, key=Path(key + ".key").read_text(), cert=Path(key + ".pem").read_text()))
