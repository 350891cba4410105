//! Maps the settings to the io_uring features that rings must not use. Pure.

use runtime::ring::{Fallback, Feature};

use super::effective::Settings;
use super::setting::list_elements;

impl Settings {
    /// Returns the disabled features: those that the emulated kernel lacks, and those in
    /// `millrace.io.without`.
    pub fn ring_fallback(&self) -> Fallback {
        let text = |name| self.value_of(name).map_or("", |value| value.text.trim());
        let of_driver = match text("millrace.io") {
            "epoll" => Fallback::EPOLL,
            "linux-5.10" => Fallback::linux_5_10(),
            "linux-5.19" => Fallback::linux_5_19(),
            _ => Fallback::NONE,
        };
        let named = list_elements(text("millrace.io.without")).filter_map(feature);
        named.fold(of_driver, Fallback::and_without)
    }
}

/// The names are those of the table's row. That also allows `multishot-accept`, which the ring never uses.
fn feature(name: &str) -> Option<Feature> {
    match name {
        "coop-taskrun" => Some(Feature::CoopTaskrun),
        "defer-taskrun" => Some(Feature::DeferTaskrun),
        "make-dir" => Some(Feature::MakeDir),
        "msg-ring" => Some(Feature::MsgRing),
        "multishot-receive" => Some(Feature::MultishotReceive),
        "path-ops" => Some(Feature::PathOps),
        "timed-wait" => Some(Feature::TimedWait),
        "truncate" => Some(Feature::Truncate),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::super::effective::Machine;
    use super::super::layers::{Given, Layer, Layers};
    use super::super::problem::Origin;
    use super::*;

    fn settings(values: &[(&str, &str)]) -> Settings {
        let mut layers = Layers::default();
        for (name, text) in values {
            let (layer, origin) = (Layer::CommandLine, Origin::CommandLine("--override"));
            layers.add(
                name,
                Given {
                    layer,
                    text: (*text).to_owned(),
                    origin,
                },
            );
        }
        let machine = Machine {
            cores: 4,
            memory_bytes: None,
            host_name: || "box".to_owned(),
        };
        Settings::resolve(layers, &machine).unwrap().0
    }

    #[test]
    fn the_named_features_are_disabled() {
        assert_eq!(settings(&[]).ring_fallback(), Fallback::NONE);
        let fallback = settings(&[("millrace.io", "linux-5.10")]).ring_fallback();
        assert_eq!(fallback, Fallback::linux_5_10());
        let all = "coop-taskrun,defer-taskrun,make-dir,msg-ring,multishot-accept,\
                   multishot-receive,path-ops,timed-wait,truncate";
        let fallback = settings(&[("millrace.io.without", all)]).ring_fallback();
        assert_eq!(
            fallback,
            Fallback::linux_5_10(),
            "that is every feature there is"
        );
    }
}
