import com.nimbusds.oauth2.sdk.assertions.saml2.*;
import com.nimbusds.oauth2.sdk.id.*;
import java.io.*;
import java.nio.file.*;
import java.security.*;
import java.security.cert.CertificateFactory;
import java.security.spec.*;
import java.util.*;
import javax.crypto.KeyGenerator;
import javax.xml.crypto.dsig.*;
import javax.xml.crypto.dsig.dom.DOMSignContext;
import javax.xml.crypto.dsig.spec.*;
import javax.xml.parsers.DocumentBuilderFactory;
import javax.xml.transform.*;
import javax.xml.transform.dom.DOMSource;
import javax.xml.transform.stream.StreamResult;
import org.apache.xml.security.encryption.XMLCipher;
import org.apache.xml.security.keys.KeyInfo;
import org.apache.xml.security.transforms.Transforms;
import org.apache.xml.security.transforms.params.InclusiveNamespaces;
import org.opensaml.security.credential.*;
import org.w3c.dom.*;

/** Writes the messages of the JDK, Santuario and Nimbus. */
public class Write {
    static final String SAML = "urn:oasis:names:tc:SAML:2.0:assertion";
    static final String EXCLUSIVE = CanonicalizationMethod.EXCLUSIVE, RSA = SignatureMethod.RSA_SHA256;
    static final List<String> NONE = List.of(), PREFIXES = List.of("#default", "saml", "xs", "unknown");
    static String template;

    public static void main(String[] args) throws Exception {
        template = args[0];
        org.apache.xml.security.Init.init();
        writeJDK();
        writeSantuario();
        writeNimbus();
    }

    static void writeJDK() throws Exception {
        save("jdk-plain", sign(assertion(), RSA, EXCLUSIVE, NONE, NONE));
        save("jdk-prefixes-at-transform", sign(assertion(), RSA, EXCLUSIVE, PREFIXES, NONE));
        save("jdk-prefixes-at-method", sign(assertion(), RSA, EXCLUSIVE, NONE, PREFIXES));
        save("jdk-with-comments", sign(assertion(), RSA, CanonicalizationMethod.EXCLUSIVE_WITH_COMMENTS, NONE, NONE));
        save("jdk-pss", sign(assertion(), SignatureMethod.SHA384_RSA_MGF1, EXCLUSIVE, NONE, NONE));
        save("jdk-pss-parameters", sign(assertion(), SignatureMethod.RSA_PSS, EXCLUSIVE, NONE, NONE));
        save("jdk-ecdsa", sign(assertion(), SignatureMethod.ECDSA_SHA256, EXCLUSIVE, NONE, NONE));
        save("jdk-response", sign(parent(assertion()), RSA, EXCLUSIVE, NONE, NONE));
        save("jdk-both", sign(parent(sign(assertion(), RSA, EXCLUSIVE, PREFIXES, PREFIXES)), RSA, EXCLUSIVE, NONE, NONE));
        for (String encoding : List.of("ISO-8859-1", "UTF-16")) {
            save("jdk-" + encoding.toLowerCase(), sign(assertion(), RSA, EXCLUSIVE, NONE, NONE), encoding);
        }
        Element large = assertion();
        Node attribute = large.getElementsByTagNameNS(SAML, "Attribute").item(1);
        for (int i = 0; i < 990; i++) {
            attribute.appendChild(large.getOwnerDocument().createElementNS(SAML, "saml:AttributeValue"));
        }
        save("jdk-many-values", sign(large, RSA, EXCLUSIVE, NONE, NONE));
    }

    static void writeSantuario() throws Exception {
        save("santuario-plain", signBySantuario(assertion(), RSA, null));
        save("santuario-prefixes", signBySantuario(assertion(), RSA, "#default xs"));
        save("santuario-sha3", signBySantuario(assertion(), "http://www.w3.org/2007/05/xmldsig-more#sha3-256-rsa-MGF1", null));
        save("santuario-encrypted", encrypt(signBySantuario(assertion(), RSA, "#default xs"), false));
        save("santuario-encrypted-oaep11", encrypt(signBySantuario(assertion(), RSA, null), true));
        save("santuario-encrypted-both", signBySantuario(parent(encrypt(signBySantuario(assertion(), RSA, "xs"), false)), RSA, null));
        save("santuario-encrypted-response", signBySantuario(parent(encrypt(assertion(), false)), RSA, null));
    }

    static void writeNimbus() throws Exception {
        BasicCredential credential = new BasicCredential(publicKey("rsa"), privateKey("rsa"));
        credential.setUsageType(UsageType.SIGNING);
        Date now = new Date(1_800_000_000_000L), end = new Date(now.getTime() + 300_000);
        for (String first : List.of("7", "-", "a")) { // its own IDs begin with any character of base64url
            var details = new SAML2AssertionDetails(new Issuer("https://idp.example"), new Subject("alice"), null, now, new com.nimbusds.openid.connect.sdk.claims.ACR("urn:acr"),
                new Audience("https://id.example/oauth2/token").toSingleAudienceList(), end, null, now,
                new Identifier(first + new Identifier()), null, Map.of("name", List.of("Zo\u00eb & <Co>")));
            Files.writeString(Path.of("nimbus-id-" + first + ".xml"), SAML2AssertionFactory.createAsString(details, RSA, credential));
        }
    }

    static Element assertion() throws Exception {
        Document document = DocumentBuilderFactory.newDefaultNSInstance().newDocumentBuilder().parse(new File(template));
        return (Element) document.getElementsByTagNameNS(SAML, "Assertion").item(0);
    }

    static Element parent(Element e) {
        return (Element) e.getParentNode();
    }

    static Node afterIssuer(Element e) {
        e.setIdAttribute("ID", true);
        return e.getElementsByTagNameNS(SAML, "Issuer").item(0).getNextSibling();
    }

    static Element sign(Element e, String method, String form, List<String> atTransform, List<String> atMethod) throws Exception {
        var f = XMLSignatureFactory.getInstance("DOM", "XMLDSig");
        var transforms = List.of(f.newTransform(Transform.ENVELOPED, (TransformParameterSpec) null), f.newTransform(form, prefixes(atTransform)));
        var reference = f.newReference("#" + e.getAttribute("ID"), f.newDigestMethod(DigestMethod.SHA256, null), transforms, null, null);
        var pss = new RSAPSSParameterSpec(new PSSParameterSpec("SHA-512", "MGF1", MGF1ParameterSpec.SHA512, 20, 1));
        var algorithm = f.newSignatureMethod(method, method.equals(SignatureMethod.RSA_PSS) ? pss : null);
        var info = f.newSignedInfo(f.newCanonicalizationMethod(form, prefixes(atMethod)), algorithm, List.of(reference));
        var context = new DOMSignContext(privateKey(method.contains("ecdsa") ? "ec" : "rsa"), e, afterIssuer(e));
        if (!atTransform.isEmpty() || !atMethod.isEmpty()) {
            context.setDefaultNamespacePrefix("ds");
            context.putNamespacePrefix(EXCLUSIVE, "ec");
        }
        f.newXMLSignature(info, null).sign(context);
        return e;
    }

    static ExcC14NParameterSpec prefixes(List<String> list) {
        return list.isEmpty() ? null : new ExcC14NParameterSpec(list);
    }

    static Element signBySantuario(Element e, String method, String prefixes) throws Exception {
        Document document = e.getOwnerDocument();
        var signature = new org.apache.xml.security.signature.XMLSignature(document, "", method, EXCLUSIVE);
        e.insertBefore(signature.getElement(), afterIssuer(e));
        var transforms = new Transforms(document);
        transforms.addTransform(Transform.ENVELOPED);
        transforms.addTransform(EXCLUSIVE, prefixes == null ? null : new InclusiveNamespaces(document, prefixes).getElement());
        signature.addDocument("#" + e.getAttribute("ID"), transforms, method.contains("sha3") ? DigestMethod.SHA3_256 : DigestMethod.SHA512);
        signature.addKeyInfo(publicKey("rsa"));
        signature.sign(privateKey("rsa"));
        return e;
    }

    /** Returns the EncryptedAssertion. The plain text lacks the namespaces that the response declares. */
    static Element encrypt(Element e, boolean oaep11) throws Exception {
        Document document = e.getOwnerDocument();
        Element wrapper = document.createElementNS(SAML, "saml:EncryptedAssertion");
        wrapper.appendChild(e.getParentNode().replaceChild(wrapper, e));
        KeyGenerator generator = KeyGenerator.getInstance("AES");
        generator.init(128);
        Key key = generator.generateKey();
        XMLCipher wrap = oaep11 ? XMLCipher.getInstance(XMLCipher.RSA_OAEP_11, null, DigestMethod.SHA384) : XMLCipher.getInstance(XMLCipher.RSA_OAEP);
        wrap.init(XMLCipher.WRAP_MODE, publicKey("recipient"));
        KeyInfo info = new KeyInfo(document);
        info.add(oaep11 ? wrap.encryptKey(document, key, "http://www.w3.org/2009/xmlenc11#mgf1sha256", "a label".getBytes()) : wrap.encryptKey(document, key));
        XMLCipher cipher = XMLCipher.getInstance(XMLCipher.AES_128_GCM);
        cipher.init(XMLCipher.ENCRYPT_MODE, key);
        cipher.getEncryptedData().setKeyInfo(info);
        cipher.doFinal(document, e);
        return wrapper;
    }

    static PrivateKey privateKey(String name) throws Exception {
        byte[] der = Base64.getMimeDecoder().decode(Files.readString(Path.of(name + ".key")).replaceAll("-----.*-----", ""));
        return KeyFactory.getInstance(name.toUpperCase()).generatePrivate(new PKCS8EncodedKeySpec(der));
    }

    static PublicKey publicKey(String name) throws Exception {
        try (var in = new FileInputStream(name + ".pem")) {
            return CertificateFactory.getInstance("X.509").generateCertificate(in).getPublicKey();
        }
    }

    static void save(String name, Element e) throws Exception {
        save(name, e, "UTF-8");
    }

    static void save(String name, Element e, String encoding) throws Exception {
        Transformer transformer = TransformerFactory.newDefaultInstance().newTransformer();
        transformer.setOutputProperty(OutputKeys.ENCODING, encoding);
        transformer.transform(new DOMSource(e.getOwnerDocument().getDocumentElement()), new StreamResult(new File(name + ".xml")));
    }
}
