//! Decodes records through a registry that the test runs.
#![expect(clippy::disallowed_types, reason = "the registry is a thread")]

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use std::thread;

use serde_json::{Value, json};

use crate::schema::Schema;
use crate::{Decoder, Decoding, Registry, Subject};

const VALUES: Subject<'_> = Subject::Value("orders");

/// Returns its URL and the heads of the requests so far. A number as a response is a status code. A response for a path with
/// its query takes precedence.
fn serve(responses: Value) -> (String, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let requests = Arc::new(Mutex::new(Vec::new()));
    let recorded = Arc::clone(&requests);
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let target = head[0].split(' ').nth(1).unwrap();
            let path = target.split('?').next().unwrap();
            let response = responses.get(target).unwrap_or_else(|| &responses[path]);
            recorded.lock().unwrap().push(head.join("\n"));
            let default_status = if response.is_null() { 404 } else { 200 };
            let status = response.as_u64().unwrap_or(default_status);
            let text = format!("HTTP/1.1 {status} X\r\nConnection: close\r\n\r\n{response}");
            drop(stream.write_all(text.as_bytes()));
        }
    });
    (url, requests)
}

fn decoder(properties: &[(&str, &str)]) -> Decoder {
    let properties = properties
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    Decoder::new(Registry::new(&properties.collect()).unwrap())
}

fn decoder_of(responses: Value) -> Decoder {
    decoder(&[("schema.registry.url", &serve(responses).0)])
}

fn decode(decoder: &Decoder, id: u8, data: &[u8]) -> Result<String, String> {
    let decoded = decoder.decode(Decoding::Auto, VALUES, &[&[0, 0, 0, 0, id], data].concat());
    decoded
        .map(|decoded| decoded.text)
        .map_err(|error| error.to_string())
}

/// Returns the text.
#[track_caller]
fn assert_notes(decoder: &Decoder, id: u8, data: &[u8], reason: &str) -> String {
    let decoded = decoder.decode(Decoding::Auto, VALUES, &[&[0, 0, 0, 0, id], data].concat());
    let decoded = decoded.unwrap();
    let note = decoded.note.unwrap();
    assert!(note.contains(reason), "{note}");
    decoded.text
}

#[track_caller]
fn assert_fails(decoded: Result<String, String>, reason: &str) {
    let error = decoded.unwrap_err();
    assert!(error.contains(reason), "{error}");
}

fn reference(name: &str, subject: &str) -> Value {
    json!({"name": name, "subject": subject, "version": 1})
}

/// Schema 1 is Avro, 2 Protobuf and 3 JSON Schema. Each has references.
fn schemas() -> Value {
    let money = r#"{"type":"fixed","name":"Money","namespace":"shop","size":2,"logicalType":"decimal","precision":4,"scale":2}"#;
    let item = r#"{"type":"record","name":"Item","namespace":"shop","fields":[{"name":"price","type":"Money"}]}"#;
    let order = r#"{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"total","type":"Money"},
        {"name":"note","type":["null","string"]},{"name":"items","type":{"type":"array","items":"Item"}},{"name":"blob","type":"bytes"}]}"#;
    let event = r#"syntax = "proto3"; import "a/user.proto"; import "google/protobuf/timestamp.proto"; import "confluent/meta.proto";
        import "google/type/date.proto"; import "google/type/timeofday.proto"; import "google/type/money.proto";
        import "google/type/latlng.proto"; import "confluent/types/decimal.proto"; import "confluent/type/variant.proto";
        import "google/type/calendar_period.proto"; import "google/type/color.proto"; import "google/type/datetime.proto";
        import "google/type/dayofweek.proto"; import "google/type/expr.proto"; import "google/type/fraction.proto";
        import "google/type/decimal.proto"; import "google/type/interval.proto"; import "google/type/phone_number.proto";
        import "google/type/localized_text.proto";
        import "google/type/month.proto"; import "google/type/postal_address.proto"; import "google/type/quaternion.proto";
        message First { int32 the_number = 1 [(confluent.field_meta) = {doc: "x"}]; }
        message Second { map<string, string> tags = 1; message Inner { User user = 1; google.protobuf.Timestamp at = 2; } }"#;
    let person = r#"{"type":"object","properties":{"age":{"$ref":"age.json"}},"required":["age"]}"#;
    json!({
        "/schemas/ids/1": {"schema": order, "references": [reference("shop.Item", "item"), reference("shop.Money", "money")]},
        "/subjects/item/versions/1": {"schema": item, "references": [reference("shop.Money", "money")]},
        "/subjects/money/versions/1": {"schema": money},
        "/schemas/ids/2": {"schemaType": "PROTOBUF", "schema": event, "references": [reference("a/user.proto", "a/user")]},
        "/subjects/a%2Fuser/versions/1": {"schema": r#"syntax = "proto3"; message User { string name = 1; }"#},
        "/schemas/ids/3": {"schemaType": "JSON", "schema": person, "references": [reference("age.json", "age")]},
        "/subjects/age/versions/1": {"schema": r#"{"type":"integer"}"#},
    })
}

const ORDER: &[u8] = b"\x04\xd2\x02\x04hi\x02\xff\xfb\x00\x02\xff";
const INNER: &[u8] = b"\x04\x02\x00\x0a\x05\x0a\x03ann\x12\x02\x08\x3c";
const PERSON: &[u8] = b"{\"z\":1.50,\n\"age\":7}";

#[test]
fn decodes_without_a_schema() {
    let decoder = decoder(&[]);
    let cases: [(&str, &[u8], Result<&str, &str>); 12] = [
        ("auto", "grüß\n".as_bytes(), Ok("grüß\n")),
        ("auto", b"\0\0\0\0\x01a", Ok("000000000161")),
        ("text", b"a\xff", Err("invalid UTF-8 at byte 1")),
        ("base64", b"\xff", Ok("/w==")),
        ("int16", b"\xff\xfe", Ok("-2")),
        ("int32", b"\0\0\x01\0", Ok("256")),
        ("int64", b"\0\0\x01\0", Err("int64 needs 8 bytes, not 4")),
        ("float", &0.1_f32.to_be_bytes(), Ok("0.1")),
        ("double", &f64::NAN.to_be_bytes(), Ok("NaN")),
        (
            "uuid",
            &[0x11; 16],
            Ok("11111111-1111-1111-1111-111111111111"),
        ),
        (
            "uuid",
            b"11111111-1111-1111-1111-111111111111",
            Ok("11111111-1111-1111-1111-111111111111"),
        ),
        (
            "registry",
            b"\0\0\0\0\x01a",
            Err("no schema registry is configured"),
        ),
    ];
    for (name, bytes, expected) in cases {
        let decoded = decoder.decode(name.parse().unwrap(), VALUES, bytes);
        let decoded = decoded
            .map(|decoded| decoded.text)
            .map_err(|error| error.to_string());
        assert_eq!(
            decoded.as_deref().map_err(String::as_str),
            expected,
            "{name}"
        );
    }
}

#[test]
fn decodes_avro_with_references_and_decimals() {
    let decoder = decoder_of(schemas());
    let expected = r#"{"total":"12.34","note":"hi","items":[{"price":"-0.05"}],"blob":"/w=="}"#;
    assert_eq!(decode(&decoder, 1, ORDER).unwrap(), expected);
    assert_fails(
        decode(&decoder, 1, &ORDER[..5]),
        "does not match schema 1 (avro)",
    );
    assert_fails(
        decode(&decoder, 1, &[ORDER, b"xy"].concat()),
        "2 bytes follow",
    );
    let huge_array = b"\x04\xd2\x00\xfe\xff\xff\xff\x07";
    assert_fails(decode(&decoder, 1, huge_array), "does not match schema 1");
}

#[test]
fn decodes_the_protobuf_message_type_that_the_indexes_name() {
    let decoder = decoder_of(schemas());
    assert_eq!(decode(&decoder, 2, b"\0").unwrap(), r#"{"the_number":0}"#);
    assert_eq!(
        decode(&decoder, 2, INNER).unwrap(),
        r#"{"user":{"name":"ann"},"at":"1970-01-01T00:01:00Z"}"#
    );
    assert_fails(decode(&decoder, 2, b"\x02\x04"), "no message type 2");
    let known = assert_notes(&decoder, 2, b"\0\x48\x01\x08\x07", "no field 9");
    assert_eq!(known, r#"{"the_number":7}"#);
    let nested_unknown = b"\x04\x02\x00\x0a\x02\x48\x01";
    assert_notes(&decoder, 2, nested_unknown, "User has no field 9");
}

#[test]
fn message_indexes_may_count_the_entries_of_maps() {
    let types = "message A { int32 a = 1; } message B { int32 b = 1; }";
    let entry = "repeated TagsEntry tags = 1; message TagsEntry { option map_entry = true; string key = 1; string value = 2; }";
    let schema = |map| json!({"schemaType": "PROTOBUF", "schema": format!("syntax = 'proto3'; message Outer {{ {map} {types} }}")});
    let decoder = decoder_of(
        json!({"/schemas/ids/1": schema(entry), "/schemas/ids/2": schema("map<string, string> tags = 1;")}),
    );
    for (id, index, expected) in [
        (1, 1, "a"),
        (1, 2, "b"),
        (2, 0, "a"),
        (2, 1, "b"),
        (2, 2, "b"),
    ] {
        let text = decode(&decoder, id, &[4, 0, 2 * index]).unwrap();
        assert_eq!(text, json!({expected: 0}).to_string());
    }
}

#[test]
fn the_nesting_of_any_is_limited() {
    let schema = "syntax = 'proto3'; import 'google/protobuf/any.proto'; message E { repeated google.protobuf.Any all = 1; }";
    let decoder =
        decoder_of(json!({"/schemas/ids/1": {"schemaType": "PROTOBUF", "schema": schema}}));
    let nested = |depth| {
        let mut message = Vec::new();
        for _ in 0..depth {
            let mut any = b"\x0a\x02/E".to_vec();
            prost::encoding::bytes::encode(2, &message, &mut any);
            message.clear();
            prost::encoding::bytes::encode(1, &any, &mut message);
        }
        [&[0], message.as_slice()].concat()
    };
    assert_eq!(
        decode(&decoder, 1, &nested(1)).unwrap(),
        r#"{"all":[{"@type":"/E","all":[]}]}"#
    );
    decode(&decoder, 1, &nested(8)).unwrap();
    assert_fails(decode(&decoder, 1, &nested(9)), "nested more than 8");
}

#[test]
fn avro_needs_neither_valid_defaults_nor_valid_names() {
    let list = json!({"type": "array", "items": "string", "size": "large"});
    let fields = json!([{"name": "a-b", "type": list, "default": null}, {"name": "next", "type": ["null", "my-db.Row"]}]);
    let schema = json!({"type": "record", "name": "Row", "namespace": "my-db", "fields": fields});
    let wrapped = r#"{"name":"A","type":{"type":"fixed","name":"B","size":1}}"#;
    let decoder = decoder_of(json!({
        "/schemas/ids/1": {"schema": schema.to_string()},
        "/schemas/ids/2": {"schema": "\"int\"", "references": [reference("A", "a")]},
        "/subjects/a/versions/1": {"schema": wrapped},
    }));
    assert_eq!(
        decode(&decoder, 1, b"\0\x02\0\0").unwrap(),
        r#"{"a-b":[],"next":{"a-b":[],"next":null}}"#
    );
    assert_eq!(decode(&decoder, 2, b"\0").unwrap(), "0");
}

#[test]
fn avro_aliases_and_namespaces_do_not_multiply_a_schema() {
    let names = || (0..20_000).map(|number| format!("n{number}"));
    let (aliases, symbols): (Vec<_>, Vec<_>) = (names().collect(), names().collect());
    let aliased = json!({"type": "enum", "name": "E", "aliases": aliases, "symbols": symbols});
    let long = json!({"type": "fixed", "name": "F", "namespace": "n".repeat(513), "size": 0});
    let decoder = decoder_of(json!({
        "/schemas/ids/1": {"schema": aliased.to_string()},
        "/schemas/ids/2": {"schema": long.to_string()},
    }));
    assert_eq!(decode(&decoder, 1, b"\x02").unwrap(), r#""n1""#);
    assert_fails(decode(&decoder, 2, b""), "longer than 512 bytes");
}

#[test]
fn json_is_not_validated_at_an_exponential_cost_or_for_formats() {
    let node = |op| json!({"properties": {"op": {"const": op}, "at": {"format": "date-time"}, "args": {"items": {"$ref": "#"}}}});
    let schema = json!({"oneOf": [node("and"), node("or"), node("not")]});
    let decoder =
        decoder_of(json!({"/schemas/ids/1": {"schemaType": "JSON", "schema": schema.to_string()}}));
    let tree = |op, depth| {
        let leaf = json!({"op": op, "at": "2026-01-31T12:00:00"});
        (0..depth)
            .fold(leaf, |child, _| json!({"op": "and", "args": [child]}))
            .to_string()
    };
    for text in [tree("or", 4), tree("or", 50)] {
        assert_eq!(decode(&decoder, 1, text.as_bytes()).unwrap(), text);
    }
    assert_notes(&decoder, 1, tree("xor", 4).as_bytes(), "is invalid");
}

#[test]
fn validates_json_and_keeps_its_text() {
    let decoder = decoder_of(schemas());
    assert_eq!(
        decode(&decoder, 3, PERSON).unwrap(),
        r#"{"z":1.50, "age":7}"#
    );
    let invalid = r#"{"age":"old"}"#;
    assert_eq!(
        assert_notes(&decoder, 3, invalid.as_bytes(), "/age"),
        invalid
    );
    assert_fails(decode(&decoder, 3, b"{"), "does not match");
    let valid = decoder.decode(Decoding::Auto, VALUES, &[&[0, 0, 0, 0, 3], PERSON].concat());
    assert_eq!(valid.unwrap().note, None);
}

#[test]
fn a_schema_reaches_no_file() {
    let manifest = concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml");
    let decoder = decoder_of(json!({
        "/schemas/ids/1": {"schemaType": "JSON", "schema": json!({"$ref": format!("file://{manifest}")}).to_string()},
        "/schemas/ids/2": {"schemaType": "PROTOBUF", "schema": r#"syntax = "proto3"; import "Cargo.toml";"#},
    }));
    assert_notes(&decoder, 1, b"1", "not a registered reference");
    assert_fails(decode(&decoder, 2, b"\0"), "not found");
}

#[test]
fn deep_data_is_an_error_and_no_stack_overflow() {
    let avro =
        r#"{"type":"record","name":"Node","fields":[{"name":"next","type":["null","Node"]}]}"#;
    let mut chain: Vec<_> = (1..1000)
        .map(|next| json!({"$ref": format!("#/chain/{next}")}))
        .collect();
    chain.push(json!({"items": {"$ref": "#"}}));
    let chain = json!({"allOf": [{"$ref": "#/chain/0"}], "chain": chain}).to_string();
    let options = |depth| {
        format!(
            "import 'confluent/meta.proto'; option (confluent.file_meta) = {}{};",
            "{a".repeat(depth),
            "}".repeat(depth)
        )
    };
    let decoder = decoder_of(json!({
        "/schemas/ids/4": {"schemaType": "JSON", "schema": chain},
        "/schemas/ids/5": {"schemaType": "PROTOBUF", "schema": options(500_000)},
        "/schemas/ids/6": {"schemaType": "PROTOBUF", "schema": options(10_000)},
        "/schemas/ids/1": {"schema": avro},
        "/schemas/ids/2": {"schemaType": "PROTOBUF", "schema": r#"syntax = "proto3"; message Node { Node next = 1; }"#},
        "/schemas/ids/3": {"schemaType": "JSON", "schema": r##"{"items":{"$ref":"#"}}"##},
    }));
    let nested = |depth| {
        let mut message = Vec::new();
        for _ in 0..depth {
            let mut outer = vec![0x0a];
            prost::encoding::encode_varint(message.len() as u64, &mut outer);
            message.splice(..0, outer);
        }
        [&[0], message.as_slice()].concat()
    };
    let arrays = |depth| ["[".repeat(depth), "]".repeat(depth)].concat().into_bytes();
    assert_fails(decode(&decoder, 6, b"\0"), "no message type 0");
    assert_fails(decode(&decoder, 5, b"\0"), "too many definitions");
    decode(&decoder, 4, &arrays(4)).unwrap();
    decode(&decoder, 4, &arrays(127)).unwrap();
    assert_fails(decode(&decoder, 1, &vec![2; 100_000]), "does not match");
    assert_fails(decode(&decoder, 2, &nested(1000)), "does not match");
    assert_fails(decode(&decoder, 3, &arrays(1000)), "does not match");
    decode(&decoder, 2, &nested(99)).unwrap();
    decode(&decoder, 3, &arrays(127)).unwrap();
}

#[test]
fn corrupt_data_gives_json_or_an_error() {
    let decoder = decoder_of(schemas());
    let mut random = fastrand::Rng::with_seed(40);
    for (id, data) in [(1, ORDER), (2, INNER), (3, PERSON)] {
        for _ in 0..1000 {
            let mut data = data.to_vec();
            let position = random.usize(..data.len());
            data[position] = random.u8(..);
            match decode(&decoder, id, &data) {
                Ok(text) => assert!(serde_json::from_str::<Value>(&text).is_ok(), "{text}"),
                Err(reason) => assert!(reason.contains("does not match"), "{reason}"),
            }
        }
    }
}

/// The release build aborts on a panic, so these run on the test's own thread.
#[test]
fn no_corrupt_schema_makes_a_library_panic() {
    const WORDS: [&str; 12] = [
        "",
        "0",
        "-1",
        "2147483647",
        "18446744073709551615",
        "1e999",
        "null",
        "[]",
        "{}",
        ".",
        "é",
        "\\",
    ];
    let mut random = fastrand::Rng::with_seed(77);
    let properties = [("schema.registry.url".to_owned(), serve(schemas()).0)];
    let registry = Registry::new(&properties.into()).unwrap().unwrap();
    for (id, data) in [(1, ORDER), (2, INNER), (3, PERSON)] {
        let mut source = registry.fetch("orders-value", id).ok().unwrap();
        let (text, mut compiled) = (source.text.clone(), 0);
        let tokens = Vec::from_iter(
            text.as_bytes()
                .chunk_by(|one, next| one.is_ascii_alphanumeric() && next.is_ascii_alphanumeric()),
        );
        for _ in 0..500 {
            let mut changed = tokens.clone();
            changed[random.usize(..tokens.len())] = if random.bool() {
                random.choice(WORDS).unwrap().as_bytes()
            } else {
                random.choice(&tokens).unwrap()
            };
            source.text = String::from_utf8_lossy(&changed.concat()).into();
            if let Ok(schema) = Schema::compile(id, &source) {
                compiled += 1;
                drop(schema.decode(id, data));
            }
        }
        assert!(
            compiled > 0,
            "no variant of schema {id} has reached the decoder"
        );
    }
}

#[test]
fn fetches_a_schema_once_and_backs_off_after_a_failure() {
    let (url, requests) =
        serve(json!({"/schemas/ids/1": {"schema": "\"int\""}, "/schemas/ids/3": 503}));
    let decoder = decoder(&[("schema.registry.url", &url)]);
    for _ in 0..2 {
        assert_eq!(decode(&decoder, 1, b"\x02").unwrap(), "1");
        assert_fails(decode(&decoder, 2, b""), "does not have schema 2");
        assert_fails(decode(&decoder, 3, b""), "unavailable");
        assert_fails(decode(&decoder, 4, b""), "503");
    }
    assert_eq!(
        decode(&decoder, 0, b"\0\0\x07").unwrap(),
        "0000000000000007"
    );
    // The missing schema is requested with and without the subject.
    assert_eq!(requests.lock().unwrap().len(), 4);
}

#[test]
fn sends_credentials_tries_the_next_url_and_shows_no_password() {
    let (failing, first) = serve(json!({"/schemas/ids/1": 500, "/schemas/ids/2": 500}));
    let (working, second) =
        serve(json!({"/base/schemas/ids/1": {"schema": "\"int\""}, "/base/schemas/ids/2": 401}));
    let urls = format!("{}, {working}/base/", failing.replace("//", "//a:p%40ss@"));
    let decoder = decoder(&[
        ("schema.registry.url", &urls),
        ("basic.auth.user.info", "b:c"),
    ]);
    assert_eq!(decode(&decoder, 1, b"\x02").unwrap(), "1");
    assert!(first.lock().unwrap()[0].contains("Basic YTpwQHNz"));
    assert!(second.lock().unwrap()[0].contains("Basic Yjpj"));
    let shown = format!("{:?} {decoder:?}", decode(&decoder, 2, b""));
    assert!(
        shown.contains("401") && !shown.contains("40ss") && !shown.contains("YTpw"),
        "{shown}"
    );
}

#[test]
fn a_schema_and_its_references_come_from_the_context_of_the_subject() {
    let named =
        |name, symbol| json!({"type": "enum", "name": name, "symbols": [symbol]}).to_string();
    let decoder = decoder_of(json!({
        "/schemas/ids/1": {"schema": named("E", "default")},
        "/schemas/ids/1?subject=orders%2Dkey": {"schema": named("E", "key")},
        "/schemas/ids/1?subject=renamed%2Dvalue": 404,
        "/schemas/ids/1?subject=orders%2Dvalue":
            {"schema": "\"E\"", "subject": ":.shop:orders-value", "references": [reference("E", "e"), reference("F", ":.:f")]},
        "/subjects/e/versions/1": {"schema": named("E", "other context")},
        "/subjects/%3A%2Eshop%3Ae/versions/1": {"schema": named("E", "value")},
        "/subjects/%3A%2E%3Af/versions/1": {"schema": named("F", "unused")},
    }));
    for (subject, expected) in [
        (Subject::Value("accounts"), "default"),
        (Subject::Key("orders"), "key"),
        (VALUES, "value"),
        (Subject::Value("renamed"), "default"),
    ] {
        let decoded = decoder.decode(Decoding::Auto, subject, b"\0\0\0\0\x01\0");
        assert_eq!(decoded.unwrap().text, json!(expected).to_string());
    }
}

#[test]
fn sends_the_cluster_and_the_identity_pool() {
    let (url, requests) = serve(json!({"/schemas/ids/1": {"schema": "\"int\""}}));
    let decoder = decoder(&[
        ("schema.registry.url", &url),
        ("bearer.auth.token", "t"),
        ("bearer.auth.logical.cluster", "lsrc-1"),
        ("schema.registry.bearer.auth.identity.pool.id", "pool-2"),
    ]);
    decode(&decoder, 1, b"\0").unwrap();
    let head = requests.lock().unwrap()[0].to_lowercase();
    for line in [
        "target-sr-cluster: lsrc-1",
        "confluent-identity-pool-id: pool-2",
    ] {
        assert!(head.contains(line), "{head}");
    }
}

#[test]
fn an_avro_reference_may_be_a_list_nest_its_types_or_have_two_versions() {
    let record = |name: &str, field: Value| json!({"type": "record", "name": name, "fields": [{"name": "a", "type": field}]});
    let size = json!({"type": "enum", "name": "Size", "symbols": ["S", "L"]});
    let types = json!([record("Box", size), record("Weight", json!("long"))]);
    let newer = json!({"name": "types", "subject": "types", "version": 2});
    let decoder = decoder_of(json!({
        "/schemas/ids/1": {"schema": r#"["Weight","Line"]"#, "references": [newer, reference("Line", "line")]},
        "/subjects/types/versions/2": {"schema": types.to_string()},
        "/subjects/types/versions/1": {"schema": record("Weight", json!("string")).to_string()},
        "/subjects/line/versions/1": {"schema": record("Line", json!("Size")).to_string(), "references": [reference("types", "types")]},
    }));
    assert_eq!(decode(&decoder, 1, b"\0\x0e").unwrap(), r#"{"a":7}"#);
    assert_eq!(decode(&decoder, 1, b"\x02\x02").unwrap(), r#"{"a":"L"}"#);
}

#[test]
fn an_avro_uuid_may_be_any_string() {
    let decoder = decoder_of(
        json!({"/schemas/ids/1": {"schema": r#"{"type":"string","logicalType":"uuid"}"#}}),
    );
    assert_eq!(decode(&decoder, 1, b"\0").unwrap(), r#""""#);
    assert_eq!(decode(&decoder, 1, b"\x06n/a").unwrap(), r#""n/a""#);
}

#[test]
fn protobuf_options_need_no_definition() {
    let schema = r#"syntax = "proto2"; option (a.file) = 1;
        message Row { option (a.message) = 1;
            optional int32 count = 1 [(confluent.field_meta) = { params: [ { key: "connect.type", value: "int16" } ] }, default = 3];
            oneof choice { option (a.oneof) = 1; State state = 2; }
            enum State { option (a.enum) = 1; option allow_alias = true; ON = 1 [(a.value) = 1]; UP = 1; }
            message Inner { optional int32 b = 1 [(a.field).part = 1, from_a_newer_release = true]; }
            extensions 10 to 20 [(a.range) = 1]; }
        extend Row { optional int32 more = 10 [(a.field) = 1]; }
        service Rows { rpc Get (Row) returns (Row) { option (a.method) = 1; } }"#;
    let decoder =
        decoder_of(json!({"/schemas/ids/1": {"schemaType": "PROTOBUF", "schema": schema}}));
    assert_eq!(
        decode(&decoder, 1, b"\0\x08\x07").unwrap(),
        r#"{"count":7}"#
    );
}

#[test]
fn an_any_of_a_foreign_type_is_shown_in_base64() {
    let schema = "syntax = 'proto3'; import 'google/protobuf/any.proto'; message E { google.protobuf.Any any = 1; }";
    let decoder =
        decoder_of(json!({"/schemas/ids/1": {"schemaType": "PROTOBUF", "schema": schema}}));
    let foreign = b"\x0a\x08\x0a\x03x/A\x12\x01\xff";
    let shown = r#""any":{"@type":"x/A","value":"/w=="}"#;
    let text = assert_notes(&decoder, 1, &[b"\0", &foreign[..]].concat(), "holds \"A\"");
    assert_eq!(text, format!("{{{shown}}}"));
    let nested = [b"\0\x0a\x10\x0a\x02/E\x12\x0a", &foreign[..]].concat();
    let text = assert_notes(&decoder, 1, &nested, "holds \"A\"");
    assert_eq!(text, format!(r#"{{"any":{{"@type":"/E",{shown}}}}}"#));
}

#[test]
fn json_is_shown_if_its_schema_cannot_be_compiled() {
    let schema = json!({"pattern": r"^(?!\s*$).+"}).to_string();
    let decoder = decoder_of(json!({"/schemas/ids/1": {"schemaType": "JSON", "schema": schema}}));
    assert_eq!(
        assert_notes(&decoder, 1, b"\"a\"", "not validated"),
        "\"a\""
    );
}
