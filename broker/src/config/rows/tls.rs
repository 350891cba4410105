//! TLS, SASL and OAuth. Pure.

use super::{ANY, HONOURED, JVM_PLUGIN, ZERO, settings};
use crate::config::setting::{Range, Treatment};

const KERBEROS: Treatment = Treatment::Ignored(
    "the Kerberos library renews tickets from the keytab at half of their lifetime",
);
const LOGIN: Treatment = Treatment::Ignored(
    "a node gets its own token by client credentials or from a file, and renews it at half of its life",
);

settings! { ENCRYPTION_AND_LOGIN:
String "ssl.protocol" = "TLSv1.3", ANY, PerBroker, HONOURED,
    "Preferred version of TLS.";
String "ssl.provider" = null, ANY, PerBroker, Treatment::Ignored("names a Java security provider"),
    "Java security provider.";
List "ssl.cipher.suites" = "", ANY, PerBroker, HONOURED,
    "Cipher suites that are offered; all that are safe when empty.";
List "ssl.enabled.protocols" = "TLSv1.2,TLSv1.3", Range::ListOf(&["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"]), PerBroker, HONOURED,
    "Versions of TLS that are offered.";
String "ssl.keystore.type" = "JKS", ANY, PerBroker, HONOURED,
    "Format of the key store: PEM, PKCS12, JKS or JCEKS.";
String "ssl.keystore.location" = null, ANY, PerBroker, HONOURED,
    "File with this broker's key and certificates.";
Password "ssl.keystore.password" = null, ANY, PerBroker, HONOURED,
    "Password of the key store.";
Password "ssl.key.password" = null, ANY, PerBroker, HONOURED,
    "Password of the private key.";
Password "ssl.keystore.key" = null, ANY, PerBroker, HONOURED,
    "Private key itself, in PEM.";
Password "ssl.keystore.certificate.chain" = null, ANY, PerBroker, HONOURED,
    "Certificates themselves, in PEM.";
Password "ssl.truststore.certificates" = null, ANY, PerBroker, HONOURED,
    "Trusted certificates themselves, in PEM.";
String "ssl.truststore.type" = "JKS", ANY, PerBroker, HONOURED,
    "Format of the trust store: PEM, PKCS12, JKS or JCEKS.";
String "ssl.truststore.location" = null, ANY, PerBroker, HONOURED,
    "File with the certificates to trust.";
Password "ssl.truststore.password" = null, ANY, PerBroker, HONOURED,
    "Password of the trust store.";
String "ssl.keymanager.algorithm" = "SunX509", ANY, PerBroker, Treatment::Ignored("names a Java algorithm"),
    "Java key manager.";
String "ssl.trustmanager.algorithm" = "PKIX", ANY, PerBroker, Treatment::Ignored("names a Java algorithm"),
    "Java trust manager.";
String "ssl.endpoint.identification.algorithm" = "https", ANY, PerBroker, HONOURED,
    "Whether names in certificates are checked; empty for no.";
String "ssl.secure.random.implementation" = null, ANY, PerBroker, Treatment::Ignored("names a Java random source"),
    "Java random source.";
Class "ssl.engine.factory.class" = null, ANY, PerBroker, JVM_PLUGIN,
    "Java class that makes TLS engines.";
String "ssl.client.auth" = "none", Range::OneOf(&["required", "requested", "none", "REQUIRED", "REQUESTED", "NONE"]), PerBroker, HONOURED,
    "Whether clients must show a certificate.";
String "ssl.principal.mapping.rules" = "DEFAULT", ANY, ReadOnly, HONOURED,
    "How a certificate's name becomes a user's.";
Bool "ssl.allow.dn.changes" = "false", ANY, ReadOnly, HONOURED,
    "Whether a new certificate may have another name.";
Bool "ssl.allow.san.changes" = "false", ANY, ReadOnly, HONOURED,
    "Whether a new certificate may have other alternative names.";
String "security.providers" = null, ANY, ReadOnly, Treatment::Ignored("names Java security providers"),
    "Java classes that add security algorithms.";
Long "connections.max.reauth.ms" = "0", ANY, ReadOnly, HONOURED,
    "How long a login is good for; 0 for ever.";
Int "sasl.server.max.receive.size" = "524288", ANY, ReadOnly, HONOURED,
    "Largest message during a login.";
List "sasl.enabled.mechanisms" = "GSSAPI", ANY, PerBroker, HONOURED,
    "Login mechanisms that are offered.";
String "sasl.mechanism.inter.broker.protocol" = "GSSAPI", ANY, PerBroker, HONOURED,
    "Login mechanism between brokers.";
String "sasl.mechanism.controller.protocol" = "GSSAPI", ANY, ReadOnly, HONOURED,
    "Login mechanism towards controllers.";
Password "sasl.jaas.config" = null, ANY, PerBroker, HONOURED,
    "Users and passwords of a mechanism, in JAAS form.";
Class "sasl.server.callback.handler.class" = null, ANY, ReadOnly, HONOURED,
    "Java class that checks logins.";
Class "sasl.client.callback.handler.class" = null, ANY, ReadOnly, HONOURED,
    "Java class that answers login questions.";
Class "sasl.login.callback.handler.class" = null, ANY, ReadOnly, HONOURED,
    "Java class that answers login questions.";
Class "sasl.login.class" = null, ANY, ReadOnly, HONOURED,
    "Java class that logs in.";
String "sasl.kerberos.service.name" = null, ANY, PerBroker, HONOURED,
    "First component of the Kerberos principals of the nodes that this node connects to.";
String "sasl.kerberos.kinit.cmd" = "/usr/bin/kinit", ANY, PerBroker, KERBEROS,
    "Program that gets Kerberos tickets.";
Double "sasl.kerberos.ticket.renew.window.factor" = "0.8", ANY, PerBroker, KERBEROS,
    "When a Kerberos ticket is renewed.";
Double "sasl.kerberos.ticket.renew.jitter" = "0.05", ANY, PerBroker, KERBEROS,
    "Randomness of that time.";
Long "sasl.kerberos.min.time.before.relogin" = "60000", ANY, PerBroker, KERBEROS,
    "Least time between two Kerberos logins.";
List "sasl.kerberos.principal.to.local.rules" = "DEFAULT", ANY, PerBroker, HONOURED,
    "How a Kerberos principal becomes a user.";
Double "sasl.login.refresh.window.factor" = "0.8", Range::Ratio(0.5, 1.0), PerBroker, LOGIN,
    "When a login is refreshed.";
Double "sasl.login.refresh.window.jitter" = "0.05", Range::Ratio(0.0, 0.25), PerBroker, LOGIN,
    "Randomness of that time.";
Short "sasl.login.refresh.min.period.seconds" = "60", Range::Between(0, 900), PerBroker, LOGIN,
    "Least time between two refreshes.";
Short "sasl.login.refresh.buffer.seconds" = "300", Range::Between(0, 3600), PerBroker, LOGIN,
    "Time kept before a login expires.";
Int "sasl.login.connect.timeout.ms" = null, ANY, ReadOnly, LOGIN,
    "How long a connection to an identity provider may take.";
Int "sasl.login.read.timeout.ms" = null, ANY, ReadOnly, LOGIN,
    "How long an identity provider's answer may take.";
Long "sasl.login.retry.backoff.max.ms" = "10000", ANY, ReadOnly, HONOURED,
    "Longest wait before a login is tried again.";
Long "sasl.login.retry.backoff.ms" = "100", ANY, ReadOnly, HONOURED,
    "First wait before a login is tried again.";
Class "sasl.oauthbearer.jwt.retriever.class" = "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever", ANY, ReadOnly, HONOURED,
    "Java class that gets tokens.";
Class "sasl.oauthbearer.jwt.validator.class" = "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", ANY, ReadOnly, HONOURED,
    "Java class that checks tokens.";
String "sasl.oauthbearer.scope" = null, ANY, ReadOnly, HONOURED,
    "Scope asked of an identity provider.";
String "sasl.oauthbearer.client.credentials.client.id" = null, ANY, ReadOnly, HONOURED,
    "Client id shown to an identity provider.";
Password "sasl.oauthbearer.client.credentials.client.secret" = null, ANY, ReadOnly, HONOURED,
    "Client secret shown to an identity provider.";
String "sasl.oauthbearer.assertion.algorithm" = "RS256", Range::OneOf(&["ES256", "RS256"]), ReadOnly, LOGIN,
    "Algorithm that signs an assertion.";
String "sasl.oauthbearer.assertion.claim.aud" = null, ANY, ReadOnly, LOGIN,
    "Audience in an assertion.";
Int "sasl.oauthbearer.assertion.claim.exp.seconds" = "300", Range::Between(0, 86_400), ReadOnly, LOGIN,
    "How long an assertion is good for.";
String "sasl.oauthbearer.assertion.claim.iss" = null, ANY, ReadOnly, LOGIN,
    "Issuer in an assertion.";
Bool "sasl.oauthbearer.assertion.claim.jti.include" = "false", ANY, ReadOnly, LOGIN,
    "Put an identity into an assertion.";
Int "sasl.oauthbearer.assertion.claim.nbf.seconds" = "60", Range::Between(0, 3600), ReadOnly, LOGIN,
    "How far back an assertion is good.";
String "sasl.oauthbearer.assertion.claim.sub" = null, ANY, ReadOnly, LOGIN,
    "Subject in an assertion.";
String "sasl.oauthbearer.assertion.file" = null, ANY, ReadOnly, LOGIN,
    "File with an assertion.";
String "sasl.oauthbearer.assertion.private.key.file" = null, ANY, ReadOnly, LOGIN,
    "File with the key that signs an assertion.";
Password "sasl.oauthbearer.assertion.private.key.passphrase" = null, ANY, ReadOnly, LOGIN,
    "Password of that key.";
String "sasl.oauthbearer.assertion.template.file" = null, ANY, ReadOnly, LOGIN,
    "File with more fields of an assertion.";
String "sasl.oauthbearer.scope.claim.name" = "scope", ANY, ReadOnly, HONOURED,
    "Field of a token that has the scope.";
String "sasl.oauthbearer.sub.claim.name" = "sub", ANY, ReadOnly, HONOURED,
    "Field of a token that has the user.";
String "sasl.oauthbearer.token.endpoint.url" = null, ANY, ReadOnly, HONOURED,
    "Where an identity provider gives tokens.";
String "sasl.oauthbearer.jwks.endpoint.url" = null, ANY, ReadOnly, HONOURED,
    "Where an identity provider shows its keys.";
Long "sasl.oauthbearer.jwks.endpoint.refresh.ms" = "3600000", ANY, ReadOnly, HONOURED,
    "How often those keys are read again.";
Long "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms" = "10000", ANY, ReadOnly, HONOURED,
    "Longest wait before those keys are asked for again.";
Long "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms" = "100", ANY, ReadOnly, HONOURED,
    "First wait before those keys are asked for again.";
Int "sasl.oauthbearer.clock.skew.seconds" = "30", ZERO, ReadOnly, HONOURED,
    "How far clocks may differ when a token is checked.";
List "sasl.oauthbearer.expected.audience" = "", ANY, ReadOnly, HONOURED,
    "Audiences of which a token must name one.";
String "sasl.oauthbearer.expected.issuer" = null, ANY, ReadOnly, HONOURED,
    "Issuer that a token must name.";
Bool "sasl.oauthbearer.header.urlencode" = "false", ANY, ReadOnly, LOGIN,
    "Encode client id and secret in the request's header.";
}
