//! Removes the options that have no effect on a message's bytes or its JSON. A registry accepts an option whose definition is
//! not imported, as in the schemas of Kafka Connect's converter, but a compiler does not. Pure.

use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    UninterpretedOption,
};

const EFFECTIVE: [&str; 6] = [
    "allow_alias",
    "default",
    "json_name",
    "map_entry",
    "message_set_wire_format",
    "packed",
];

pub(crate) fn remove_annotations(file: &mut FileDescriptorProto) {
    file.options = None;
    file.service.clear();
    file.message_type.iter_mut().for_each(of_message);
    file.enum_type.iter_mut().for_each(of_enum);
    file.extension.iter_mut().for_each(of_field);
}

fn of_message(message: &mut DescriptorProto) {
    if let Some(options) = &mut message.options {
        options.uninterpreted_option.retain(is_effective);
    }
    for oneof in &mut message.oneof_decl {
        oneof.options = None;
    }
    for range in &mut message.extension_range {
        range.options = None;
    }
    message.field.iter_mut().for_each(of_field);
    message.extension.iter_mut().for_each(of_field);
    message.nested_type.iter_mut().for_each(of_message);
    message.enum_type.iter_mut().for_each(of_enum);
}

fn of_field(field: &mut FieldDescriptorProto) {
    if let Some(options) = &mut field.options {
        options.uninterpreted_option.retain(is_effective);
    }
}

fn of_enum(enumeration: &mut EnumDescriptorProto) {
    if let Some(options) = &mut enumeration.options {
        options.uninterpreted_option.retain(is_effective);
    }
    for value in &mut enumeration.value {
        value.options = None;
    }
}

fn is_effective(option: &UninterpretedOption) -> bool {
    matches!(&option.name[..], [name] if !name.is_extension && EFFECTIVE.contains(&name.name_part.as_str()))
}
