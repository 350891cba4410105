//! Protobuf data in Protobuf's JSON mapping, with the field names of the schema. Pure.

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;
use prost::encoding::decode_varint;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor, SerializeOptions};
use protox::file::{ChainFileResolver, File, FileResolver, GoogleFileResolver};
use protox::{Compiler, Error};

use crate::json_text::json_text;
use crate::protobuf_imports::built_in;
use crate::protobuf_options::remove_annotations;
use crate::protobuf_unknown::{STAND_IN_FILE, Unknown};
use crate::schema::{Reference, Source};

/// The registry has no file name for the schema itself.
const ROOT_FILE: &str = "registered-schema.proto";
/// The compiler limits the nesting of message types, but not that of option values.
const BRACKETS_MAX: usize = 10_000;
const JSON_OPTIONS: SerializeOptions = SerializeOptions::new()
    .use_proto_field_name(true)
    .skip_default_fields(false);

pub(crate) struct ProtobufSchema {
    file: FileDescriptor,
    /// Whether it was registered with the nested types that a compiler generates for maps.
    declares_map_entries: bool,
}

impl ProtobufSchema {
    pub(crate) fn compile(source: &Source) -> anyhow::Result<Self> {
        let root = Reference {
            name: ROOT_FILE.to_owned(),
            text: source.text.clone(),
        };
        let files = source.references.iter().cloned().chain([root]);
        let mut resolver = ChainFileResolver::new();
        resolver.add(GoogleFileResolver::new());
        resolver.add(RegisteredFiles(files.collect()));
        let mut compiler = Compiler::with_file_resolver(resolver);
        compiler.open_file(ROOT_FILE)?.open_file(STAND_IN_FILE)?;
        let file = compiler.descriptor_pool().get_file_by_name(ROOT_FILE);
        Ok(Self {
            file: file.context("the compiler returned no descriptor")?,
            declares_map_entries: source.text.contains("map_entry")
                || STANDARD.decode(&source.text).is_ok(),
        })
    }

    /// Returns the JSON, and a note on what the schema does not describe.
    pub(crate) fn decode(&self, mut data: &[u8]) -> anyhow::Result<(String, Option<String>)> {
        let descriptor = self.read_message_type(&mut data)?;
        let mut message = DynamicMessage::decode(descriptor, data)?;
        let unknown = Unknown::find(&mut message)?;
        let json =
            json_text(|serializer| message.serialize_with_options(serializer, &JSON_OPTIONS))?;
        Ok((unknown.without_stand_ins(json), unknown.note()))
    }

    /// The data begins with a count and that many indexes, which lead through nested message types. No index means the
    /// first type of the file.
    fn read_message_type(&self, data: &mut &[u8]) -> anyhow::Result<MessageDescriptor> {
        let count = read_index(data)?;
        let first = if count == 0 { 0 } else { read_index(data)? };
        let mut message = self
            .file
            .messages()
            .nth(first)
            .with_context(|| format!("the schema has no message type {first}"))?;
        for _ in 1..count {
            let index = read_index(data)?;
            let nested = self.nested_type(&message, index);
            message = nested.with_context(|| {
                format!("{} has no nested message type {index}", message.full_name())
            })?;
        }
        Ok(message)
    }

    /// Java's serializer counts the types of the registered text, and Python's those of the compiled descriptor.
    fn nested_type(&self, parent: &MessageDescriptor, index: usize) -> Option<MessageDescriptor> {
        let is_written = |child: &MessageDescriptor| !child.is_map_entry();
        let among_all = parent.child_messages().nth(index).filter(is_written);
        let among_written = parent.child_messages().filter(is_written).nth(index);
        if self.declares_map_entries {
            among_all.or(among_written)
        } else {
            among_written.or(among_all)
        }
    }
}

/// Reads a zigzag varint that must not be negative.
fn read_index(data: &mut &[u8]) -> anyhow::Result<usize> {
    let zigzag = decode_varint(data).ok().filter(|zigzag| zigzag % 2 == 0);
    let index = zigzag.and_then(|zigzag| usize::try_from(zigzag / 2).ok());
    index.context("invalid message indexes")
}

struct RegisteredFiles(Vec<Reference>);

impl FileResolver for RegisteredFiles {
    fn open_file(&self, name: &str) -> Result<File, Error> {
        let registered = self.0.iter().find(|file| file.name == name);
        let text = registered
            .map(|file| file.text.as_str())
            .or_else(|| built_in(name));
        let text = text.ok_or_else(|| Error::file_not_found(name))?;
        // Some serializers register a descriptor in Base64 instead of the text, and some registries return it unchanged.
        let mut descriptor = match STANDARD.decode(text) {
            Ok(encoded) => FileDescriptorProto::decode(encoded.as_slice()).map_err(Error::new)?,
            Err(_) if text.matches(['{', '[', '<']).count() > BRACKETS_MAX => {
                return Err(Error::new(format!("{name} has too many definitions")));
            }
            Err(_) => File::from_source(name, text)?.into(),
        };
        remove_annotations(&mut descriptor);
        descriptor.name = Some(name.to_owned());
        Ok(File::from_file_descriptor_proto(descriptor))
    }
}
