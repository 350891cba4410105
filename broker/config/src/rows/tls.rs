//! TLS, SASL and OAuth. Pure.

use super::{ANY, HONOURED, JVM_PLUGIN, ZERO, settings};
use crate::setting::{Range, Treatment};

const KERBEROS: Treatment = Treatment::Ignored(
    "the Kerberos library renews tickets from the keytab at half of their lifetime",
);
const LOGIN: Treatment = Treatment::Ignored(
    "a node gets its own token by client credentials or from a file, and renews it at half of its life",
);

settings! { TLS_AND_SASL:
String "ssl.protocol" = "TLSv1.3", ANY, PerBroker, HONOURED,
    "With TLSv1.2, the connections that this node opens do not use TLS 1.3, unless ssl.cipher.suites is set.";
String "ssl.provider" = null, ANY, PerBroker, Treatment::Ignored("names a Java security provider"),
    "Java security provider.";
List "ssl.cipher.suites" = "", ANY, PerBroker, HONOURED,
    "Enabled cipher suites; if empty, all secure ones.";
List "ssl.enabled.protocols" = "TLSv1.2,TLSv1.3", Range::ListOf(&["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"]), PerBroker, HONOURED,
    "Enabled TLS versions.";
String "ssl.keystore.type" = "JKS", ANY, PerBroker, HONOURED,
    "Format of the key store: PEM, PKCS12, JKS or JCEKS.";
String "ssl.keystore.location" = null, ANY, PerBroker, HONOURED,
    "File with this broker's key and certificates.";
Password "ssl.keystore.password" = null, ANY, PerBroker, HONOURED,
    "Password of the key store.";
Password "ssl.key.password" = null, ANY, PerBroker, HONOURED,
    "Password of the private key.";
Password "ssl.keystore.key" = null, ANY, PerBroker, HONOURED,
    "Private key, inline in PEM format.";
Password "ssl.keystore.certificate.chain" = null, ANY, PerBroker, HONOURED,
    "Certificate chain, inline in PEM format.";
Password "ssl.truststore.certificates" = null, ANY, PerBroker, HONOURED,
    "Trusted certificates, inline in PEM format.";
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
    "Host name verification of server certificates; an empty value disables it.";
String "ssl.secure.random.implementation" = null, ANY, PerBroker, Treatment::Ignored("names a Java random source"),
    "Java random source.";
Class "ssl.engine.factory.class" = null, ANY, PerBroker, JVM_PLUGIN,
    "Java class that creates TLS engines.";
String "ssl.client.auth" = "none", Range::OneOf(&["required", "requested", "none", "REQUIRED", "REQUESTED", "NONE"]), PerBroker, HONOURED,
    "Whether clients must authenticate with a certificate (mutual TLS, mTLS).";
String "ssl.principal.mapping.rules" = "DEFAULT", ANY, ReadOnly, HONOURED,
    "Rules that map the distinguished name of a client certificate to a principal.";
Bool "ssl.allow.dn.changes" = "false", ANY, ReadOnly, HONOURED,
    "Whether an updated certificate may have a different distinguished name (DN).";
Bool "ssl.allow.san.changes" = "false", ANY, ReadOnly, HONOURED,
    "Whether an updated certificate may have different subject alternative names (SANs).";
String "security.providers" = null, ANY, ReadOnly, Treatment::Ignored("names Java security providers"),
    "Java classes that add security algorithms.";
Long "connections.max.reauth.ms" = "0", ANY, ReadOnly, HONOURED,
    "Lifetime of a SASL session, within which the client must re-authenticate; 0 for no limit.";
Int "sasl.server.max.receive.size" = "524288", ANY, ReadOnly, HONOURED,
    "Maximum message size during SASL authentication.";
List "sasl.enabled.mechanisms" = "GSSAPI", ANY, PerBroker, HONOURED,
    "Enabled SASL authentication mechanisms.";
String "sasl.mechanism.inter.broker.protocol" = "GSSAPI", ANY, PerBroker, HONOURED,
    "SASL mechanism for connections between brokers.";
String "sasl.mechanism.controller.protocol" = "GSSAPI", ANY, ReadOnly, HONOURED,
    "SASL mechanism for connections to controllers.";
Password "sasl.jaas.config" = null, ANY, PerBroker, HONOURED,
    "JAAS login module and options of a SASL mechanism, such as users and passwords.";
Class "sasl.server.callback.handler.class" = null, ANY, ReadOnly, HONOURED,
    "Java class of the SASL server callback handler, which verifies credentials.";
Class "sasl.client.callback.handler.class" = null, ANY, ReadOnly, HONOURED,
    "Java class of the SASL client callback handler.";
Class "sasl.login.callback.handler.class" = null, ANY, ReadOnly, HONOURED,
    "Java class of the SASL login callback handler.";
Class "sasl.login.class" = null, ANY, ReadOnly, HONOURED,
    "Java class that performs the SASL login.";
String "sasl.kerberos.service.name" = null, ANY, PerBroker, HONOURED,
    "First component of the Kerberos principals of the nodes that this node connects to.";
String "sasl.kerberos.kinit.cmd" = "/usr/bin/kinit", ANY, PerBroker, KERBEROS,
    "Program that gets Kerberos tickets.";
Double "sasl.kerberos.ticket.renew.window.factor" = "0.8", ANY, PerBroker, KERBEROS,
    "Fraction of a Kerberos ticket's lifetime after which it is renewed.";
Double "sasl.kerberos.ticket.renew.jitter" = "0.05", ANY, PerBroker, KERBEROS,
    "Random jitter of the renewal time of a Kerberos ticket.";
Long "sasl.kerberos.min.time.before.relogin" = "60000", ANY, PerBroker, KERBEROS,
    "Minimum time between two Kerberos logins.";
List "sasl.kerberos.principal.to.local.rules" = "DEFAULT", ANY, PerBroker, HONOURED,
    "Rules that map a Kerberos principal to a short user name.";
Double "sasl.login.refresh.window.factor" = "0.8", Range::Ratio(0.5, 1.0), PerBroker, LOGIN,
    "Fraction of a credential's lifetime after which it is refreshed.";
Double "sasl.login.refresh.window.jitter" = "0.05", Range::Ratio(0.0, 0.25), PerBroker, LOGIN,
    "Random jitter of the refresh time of a credential.";
Short "sasl.login.refresh.min.period.seconds" = "60", Range::Between(0, 900), PerBroker, LOGIN,
    "Minimum time between two refreshes of a credential.";
Short "sasl.login.refresh.buffer.seconds" = "300", Range::Between(0, 3600), PerBroker, LOGIN,
    "Minimum time between the refresh of a credential and its expiry.";
Int "sasl.login.connect.timeout.ms" = null, ANY, ReadOnly, LOGIN,
    "Connect timeout for the identity provider.";
Int "sasl.login.read.timeout.ms" = null, ANY, ReadOnly, LOGIN,
    "Read timeout for the identity provider.";
Long "sasl.login.retry.backoff.max.ms" = "10000", ANY, ReadOnly, HONOURED,
    "Maximum backoff before a login at the identity provider is retried.";
Long "sasl.login.retry.backoff.ms" = "100", ANY, ReadOnly, HONOURED,
    "Initial backoff before a login at the identity provider is retried.";
Class "sasl.oauthbearer.jwt.retriever.class" = "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever", ANY, ReadOnly, HONOURED,
    "Java class that retrieves JWTs.";
Class "sasl.oauthbearer.jwt.validator.class" = "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", ANY, ReadOnly, HONOURED,
    "Java class that validates JWTs.";
String "sasl.oauthbearer.scope" = null, ANY, ReadOnly, HONOURED,
    "OAuth scope requested from the identity provider.";
String "sasl.oauthbearer.client.credentials.client.id" = null, ANY, ReadOnly, HONOURED,
    "OAuth client id sent to the identity provider.";
Password "sasl.oauthbearer.client.credentials.client.secret" = null, ANY, ReadOnly, HONOURED,
    "OAuth client secret sent to the identity provider.";
String "sasl.oauthbearer.assertion.algorithm" = "RS256", Range::OneOf(&["ES256", "RS256"]), ReadOnly, LOGIN,
    "Algorithm that signs an assertion.";
String "sasl.oauthbearer.assertion.claim.aud" = null, ANY, ReadOnly, LOGIN,
    "Audience in an assertion.";
Int "sasl.oauthbearer.assertion.claim.exp.seconds" = "300", Range::Between(0, 86_400), ReadOnly, LOGIN,
    "How long an assertion is valid (exp claim).";
String "sasl.oauthbearer.assertion.claim.iss" = null, ANY, ReadOnly, LOGIN,
    "Issuer in an assertion.";
Bool "sasl.oauthbearer.assertion.claim.jti.include" = "false", ANY, ReadOnly, LOGIN,
    "Include a unique id (jti claim) in an assertion.";
Int "sasl.oauthbearer.assertion.claim.nbf.seconds" = "60", Range::Between(0, 3600), ReadOnly, LOGIN,
    "How long before its creation an assertion becomes valid (nbf claim).";
String "sasl.oauthbearer.assertion.claim.sub" = null, ANY, ReadOnly, LOGIN,
    "Subject in an assertion.";
String "sasl.oauthbearer.assertion.file" = null, ANY, ReadOnly, LOGIN,
    "File with an assertion.";
String "sasl.oauthbearer.assertion.private.key.file" = null, ANY, ReadOnly, LOGIN,
    "File with the key that signs an assertion.";
Password "sasl.oauthbearer.assertion.private.key.passphrase" = null, ANY, ReadOnly, LOGIN,
    "Passphrase of the key that signs an assertion.";
String "sasl.oauthbearer.assertion.template.file" = null, ANY, ReadOnly, LOGIN,
    "File with additional fields for an assertion.";
String "sasl.oauthbearer.scope.claim.name" = "scope", ANY, ReadOnly, HONOURED,
    "JWT claim that holds the scope.";
String "sasl.oauthbearer.sub.claim.name" = "sub", ANY, ReadOnly, HONOURED,
    "JWT claim that holds the subject, which becomes the principal.";
String "sasl.oauthbearer.token.endpoint.url" = null, ANY, ReadOnly, HONOURED,
    "URL of the identity provider's token endpoint.";
String "sasl.oauthbearer.jwks.endpoint.url" = null, ANY, ReadOnly, HONOURED,
    "URL of the identity provider's JSON Web Key Set (JWKS).";
Long "sasl.oauthbearer.jwks.endpoint.refresh.ms" = "3600000", ANY, ReadOnly, HONOURED,
    "Interval between refreshes of the JWKS.";
Long "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms" = "10000", ANY, ReadOnly, HONOURED,
    "Maximum backoff before a JWKS request is retried.";
Long "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms" = "100", ANY, ReadOnly, HONOURED,
    "Initial backoff before a JWKS request is retried.";
Int "sasl.oauthbearer.clock.skew.seconds" = "30", ZERO, ReadOnly, HONOURED,
    "Clock skew allowed when a token is validated.";
List "sasl.oauthbearer.expected.audience" = "", ANY, ReadOnly, HONOURED,
    "Accepted audiences; a token must name at least one.";
String "sasl.oauthbearer.expected.issuer" = null, ANY, ReadOnly, HONOURED,
    "Issuer that a token must name. A listener for signed tokens requires it.";
Bool "sasl.oauthbearer.allow.unverified.audience" = "false", ANY, ReadOnly, HONOURED,
    "Without an expected audience, accept tokens for any audience. If false, such a listener starts with a warning and accepts only tokens without an audience.";
Bool "sasl.oauthbearer.allow.unverified.issuer" = "false", ANY, ReadOnly, HONOURED,
    "Confirms that tokens of any issuer are accepted when no issuer is expected. If false, such a node does not start.";
Bool "sasl.oauthbearer.header.urlencode" = "false", ANY, ReadOnly, LOGIN,
    "URL-encode the client id and secret in the Authorization header.";
}
