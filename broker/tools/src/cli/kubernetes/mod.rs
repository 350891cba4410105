//! `millrace kubernetes`: the steps that a pod of the Helm chart takes before it starts or stops its node. Shell.

mod api;
mod bootstrap;
mod discovery;
mod pre_stop;
mod stop_rules;

use std::process::ExitCode;

use clap::Subcommand;

use self::api::Api;
use self::bootstrap::Members;
use super::print;

#[derive(Debug, Subcommand)]
pub(crate) enum KubernetesCommand {
    /// For a node with an empty volume, wait until it is known whether the cluster exists; prints
    /// `create` or `join`
    #[command(
        after_help = "The first controller creates the cluster, and only while all other nodes run this command too. Every node joins as soon as another controller runs."
    )]
    Discover(Members),
    /// As a preStop hook, wait until the node of this pod may be stopped; pods take turns
    PreStop(pre_stop::Pod),
    /// Print a label of a Kubernetes node, such as its zone
    NodeLabel {
        /// Name of the Kubernetes node
        node: String,
        /// Key of the label
        label: String,
    },
    /// Print the host name or address of the load balancer of a Service; waits until it has one
    LoadBalancer {
        /// Namespace of the Service
        namespace: String,
        /// Name of the Service
        service: String,
    },
}

pub(super) fn run(command: &KubernetesCommand) -> anyhow::Result<ExitCode> {
    let text = match command {
        KubernetesCommand::Discover(members) => discovery::discover(members)?.name().to_owned(),
        KubernetesCommand::PreStop(pod) => pre_stop::wait(pod).to_owned(),
        KubernetesCommand::NodeLabel { node, label } => Api::of_pod()?.node_label(node, label)?,
        KubernetesCommand::LoadBalancer { namespace, service } => {
            Api::of_pod()?.load_balancer(namespace, service)?
        }
    };
    Ok(print(&format!("{text}\n")))
}
