//! Sessions with a client that is rustls alone, its record layer included.

#![expect(clippy::unwrap_used, reason = "a failed step is a failed test")]

use std::io::{Read, Write};
use std::sync::Arc;

use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::version::{TLS12, TLS13};
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, SupportedCipherSuite,
    SupportedProtocolVersion,
};
use tls::{Content, Established, Handshake, Opener, RecordError, record_bytes};

fn configs(
    suite: SupportedCipherSuite,
    version: &'static SupportedProtocolVersion,
) -> (Arc<ClientConfig>, Arc<ServerConfig>) {
    let made = rcgen::generate_simple_self_signed(vec!["localhost".into()]).unwrap();
    let certificate = CertificateDer::from(made.cert.der().to_vec());
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone()).unwrap();
    let provider = Arc::new(CryptoProvider {
        cipher_suites: vec![suite],
        ..aws_lc_rs::default_provider()
    });
    let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&[version])
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate], key)
        .unwrap();
    server.enable_secret_extraction = true;
    let mut client = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[version])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    client.enable_secret_extraction = true;
    (Arc::new(client), Arc::new(server))
}

/// Every suite in its version.
fn suites() -> Vec<(SupportedCipherSuite, &'static SupportedProtocolVersion)> {
    let version = |suite: &SupportedCipherSuite| match suite {
        SupportedCipherSuite::Tls12(_) => &TLS12,
        SupportedCipherSuite::Tls13(_) => &TLS13,
    };
    let all = aws_lc_rs::ALL_CIPHER_SUITES.iter();
    // the test's certificate has an ECDSA key
    let usable = all.filter(|suite| !format!("{suite:?}").contains("_RSA_"));
    usable.map(|suite| (*suite, version(suite))).collect()
}

fn sent_by(client: &mut ClientConnection) -> Vec<u8> {
    let mut sent = Vec::new();
    while client.wants_write() {
        client.write_tls(&mut sent).unwrap();
    }
    sent
}

fn give(client: &mut ClientConnection, mut bytes: &[u8]) -> Vec<u8> {
    let mut data = Vec::new();
    while !bytes.is_empty() {
        client.read_tls(&mut bytes).unwrap();
        let state = client.process_new_packets().unwrap();
        let begin = data.len();
        data.resize(begin + state.plaintext_bytes_to_read(), 0);
        client.reader().read_exact(&mut data[begin..]).unwrap();
    }
    data
}

/// A session, and what the client has sent behind its handshake.
fn established(
    configs: (Arc<ClientConfig>, Arc<ServerConfig>),
) -> (ClientConnection, Established, Vec<u8>) {
    let name = ServerName::try_from("localhost").unwrap();
    let mut client = ClientConnection::new(configs.0, name).unwrap();
    client.set_buffer_limit(None);
    client.writer().write_all(b"early bird").unwrap();
    let mut server = Handshake::server(configs.1).unwrap();
    let (mut received, mut to_send) = (Vec::new(), Vec::new());
    loop {
        // byte by byte: the handshake goes on with what there is
        let mut sent = sent_by(&mut client).into_iter();
        while let Some(byte) = sent.next() {
            received.push(byte);
            if server.advance(&mut received, &mut to_send).unwrap() {
                received.extend(sent);
                assert_eq!(give(&mut client, &to_send), b"");
                received.extend(sent_by(&mut client));
                return (client, server.finish().unwrap(), received);
            }
        }
        give(&mut client, &std::mem::take(&mut to_send));
    }
}

/// Opens all records.
fn open(opener: &mut Opener, mut received: &mut [u8]) -> Result<(Vec<u8>, bool), RecordError> {
    let (mut data, mut has_ended) = (Vec::new(), false);
    while let Some(bytes) = record_bytes(received)? {
        let (record, rest) = received.split_at_mut(bytes);
        match opener.open(record)? {
            Content::Data(range) => data.extend_from_slice(&record[range]),
            Content::Nothing => {}
            Content::End => has_ended = true,
        }
        received = rest;
    }
    Ok((data, has_ended))
}

#[test]
fn data_goes_both_ways_in_every_suite() {
    for (suite, version) in suites() {
        let (mut client, mut server, mut received) = established(configs(suite, version));
        let sent_early = open(&mut server.opener, &mut received).unwrap();
        assert_eq!(sent_early.0, b"early bird", "{suite:?}");
        let long: Vec<u8> = (0..100_000_u32).map(|n| n.to_le_bytes()[1]).collect();
        for round in 0..3 {
            let mut sealed = Vec::new();
            let parts = [&b"small"[..], b"", b" and long ", &long];
            server.sealer.seal(parts, &mut sealed).unwrap();
            let data = give(&mut client, &sealed);
            assert_eq!(data, [b"small and long ", &long[..]].concat(), "{round}");
            client.writer().write_all(&long).unwrap();
            let response = open(&mut server.opener, &mut sent_by(&mut client)).unwrap();
            assert_eq!(response, (long.clone(), false));
        }
        client.send_close_notify();
        let end = open(&mut server.opener, &mut sent_by(&mut client)).unwrap();
        assert_eq!(end, (vec![], true), "{suite:?}");
        let mut sealed = Vec::new();
        server.sealer.end(None, &mut sealed);
        client.read_tls(&mut &sealed[..]).unwrap();
        assert!(client.process_new_packets().unwrap().peer_has_closed());
    }
}

#[test]
fn both_directions_follow_a_change_of_keys() {
    let (suite, version) = (aws_lc_rs::cipher_suite::TLS13_AES_256_GCM_SHA384, &TLS13);
    let (mut client, mut server, mut received) = established(configs(suite, version));
    open(&mut server.opener, &mut received).unwrap();
    let mut server_says = |client: &mut ClientConnection, text: &[u8]| {
        let mut sealed = Vec::new();
        server.sealer.seal([text], &mut sealed).unwrap();
        assert_eq!(give(client, &sealed), text);
    };
    server_says(&mut client, b"before");
    for text in [b"first", b"again"] {
        client.refresh_traffic_keys().unwrap(); // requests an update of ours too
        client.writer().write_all(text).unwrap();
        let (data, _) = open(&mut server.opener, &mut sent_by(&mut client)).unwrap();
        assert_eq!(data, text);
        server_says(&mut client, text);
    }
}

#[test]
fn a_modified_record_is_rejected_with_an_alert() {
    for (suite, version) in suites() {
        let (mut client, mut server, mut received) = established(configs(suite, version));
        open(&mut server.opener, &mut received).unwrap();
        client.writer().write_all(b"0123456789").unwrap();
        let mut sent = sent_by(&mut client);
        let middle = sent.len() / 2;
        sent[middle] ^= 1;
        let rejected = open(&mut server.opener, &mut sent).unwrap_err();
        assert_eq!(rejected, RecordError::BadRecordMac);
        let mut sealed = Vec::new();
        server.sealer.end(Some(rejected), &mut sealed);
        client.read_tls(&mut &sealed[..]).unwrap();
        let heard = client.process_new_packets().unwrap_err().to_string();
        assert!(heard.contains("BadRecordMac"), "{heard}");
    }
}

#[test]
fn a_client_that_sends_no_data_is_not_served_for_ever() {
    let (suite, version) = (aws_lc_rs::cipher_suite::TLS13_AES_128_GCM_SHA256, &TLS13);
    let (mut client, mut server, mut received) = established(configs(suite, version));
    open(&mut server.opener, &mut received).unwrap();
    let rejected = (0..100).find_map(|_| {
        client.refresh_traffic_keys().unwrap();
        open(&mut server.opener, &mut sent_by(&mut client)).err()
    });
    assert_eq!(rejected, Some(RecordError::Unexpected));
}

#[test]
fn our_client_talks_to_our_server_and_ignores_tickets() {
    for (suite, version) in suites() {
        let (client, server) = configs(suite, version);
        let name = ServerName::try_from("localhost").unwrap();
        let mut client = Handshake::client(client, name).unwrap();
        let mut server = Handshake::server(server).unwrap();
        let (mut to_client, mut to_server) = (Vec::new(), Vec::new());
        let mut is_over = [false; 2];
        while is_over != [true; 2] {
            is_over[0] = is_over[0] || client.advance(&mut to_client, &mut to_server).unwrap();
            is_over[1] = is_over[1] || server.advance(&mut to_server, &mut to_client).unwrap();
        }
        let (mut client, mut server) = (client.finish().unwrap(), server.finish().unwrap());
        assert_eq!(client.certificates.unwrap().len(), 1);
        server
            .sealer
            .seal([&b"answer"[..]], &mut to_client)
            .unwrap();
        let read = open(&mut client.opener, &mut to_client).unwrap();
        assert_eq!(read, (b"answer".to_vec(), false));
    }
}

#[test]
fn non_tls_input_gets_an_alert() {
    let (_, config) = configs(aws_lc_rs::cipher_suite::TLS13_AES_128_GCM_SHA256, &TLS13);
    let mut server = Handshake::server(config).unwrap();
    let mut request = b"\0\0\0\x11\0\x12\0\x03\0\0\0\0\0\x05hello\0\0".to_vec();
    let mut to_send = Vec::new();
    server.advance(&mut request, &mut to_send).unwrap_err();
    assert_eq!(to_send[..3], [21, 3, 3], "{to_send:?}");
}

#[test]
fn a_rejected_certificate_with_more_in_its_record_gets_an_alert() {
    let strangers = || configs(aws_lc_rs::cipher_suite::TLS13_AES_256_GCM_SHA384, &TLS13);
    let name = ServerName::try_from("localhost").unwrap();
    let mut client = Handshake::client(strangers().0, name).unwrap();
    let mut server = Handshake::server(strangers().1).unwrap();
    let (mut up, mut down) = (Vec::new(), Vec::new());
    client.advance(&mut down, &mut up).unwrap();
    server.advance(&mut up, &mut down).unwrap();
    let rejected = client.advance(&mut down, &mut up).unwrap_err();
    assert!(rejected.to_string().contains("certificate"), "{rejected}");
    let alert_text = server.advance(&mut up, &mut down).unwrap_err();
    assert!(alert_text.to_string().contains("alert"), "{alert_text}");
}
