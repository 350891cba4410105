//! Authorizes and validates the batches of a produce request on the connection's shard. Shell.

use std::rc::Rc;

use config::topic::TopicConfig;
use metadata::acls::Operation::Write;
use metadata::image::{ClusterImage, TopicImage};
use protocol::addressing::TopicRef;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::produce::{ProduceOutcome, ProduceRequest};
use protocol::records::BatchHeader;
use protocol::records::{BatchError, ProduceRules};
use runtime::clock;

use super::append::Append;
use super::verification::NO_TRANSACTION;
use super::{ACKS_ALL, ACKS_LEADER, ACKS_NONE, Produce, Progress, Wait};
use crate::api::Call;
use crate::api::common::batch_validation::{self, Delay, NotValidated};
use crate::partition::config::{produce_rules, trusts_compressed_batches};
use crate::partition::{Access, ReplicaState};
use crate::replication::leader::has_min_isr;
use crate::shard::Shard;

/// The only client id that may write to internal topics. Kafka's own tools use it.
const ADMIN_CLIENT_ID: &str = "__admin_client";

/// A batch that must wait to be validated.
pub(super) struct SlowBatch {
    id: PartitionId,
    delay: Delay,
    rules: ProduceRules,
    config: Rc<TopicConfig>,
}

impl Produce {
    /// Validates the batches that have no outcome yet, up to one that is postponed.
    pub(super) fn validate(&mut self, progress: &mut Progress) -> Result<(), Wait> {
        let count = self.request.partitions.len();
        if self.outcomes.is_empty() {
            if count > 1 {
                self.outcomes.reserve_exact(count);
                progress.appends.reserve_exact(count);
            }
            if let Err(error) = authorize_transaction(&self.call, &self.request) {
                self.outcomes
                    .resize(count, ProduceOutcome::failed(error, None));
            }
        }
        while let Some(partition) = self.request.partitions.get(self.outcomes.len()) {
            self.validate_topic(progress, partition.topic as usize)?;
            if progress.postponed.is_some() {
                break;
            }
        }
        Ok(())
    }

    fn validate_topic(&mut self, progress: &mut Progress, topic: usize) -> Result<(), Wait> {
        let Self {
            call,
            request,
            outcomes,
            ..
        } = self;
        let (shard, span) = (&call.connection.shard, &request.topics[topic]);
        let (image, unchecked) = (
            shard.image(),
            &request.partitions[outcomes.len()..span.partitions().end],
        );
        let topic = match TopicRules::resolve(call, &image, &span.topic) {
            Ok(topic) => topic,
            Err(error) => {
                return unchecked.iter().try_for_each(|_| {
                    outcomes.push(ProduceOutcome::failed(error, None));
                    progress.spend_one()
                });
            }
        };
        let (placement, known_open) = (
            shard.placement.borrow(),
            shard.partitions.known_open.borrow(),
        );
        let (owner_of, is_open) = (
            placement.owners_in(topic.image.id),
            known_open.in_topic(topic.image.id),
        );
        for partition in unchecked {
            progress.spend_one()?;
            let id = PartitionId::new(topic.image.id, partition.index);
            if let Err(error) = topic.check_partition(shard, id.index, request.acks) {
                outcomes.push(ProduceOutcome::failed(error, None));
                continue;
            }
            let (records, rules) = (
                request.records_slice(partition).unwrap_or_default(),
                &topic.batch_rules,
            );
            let outcome = match batch_validation::validate_now(shard, records, rules, &topic.config)
            {
                Ok((converted, batch)) => {
                    progress.needs_opening |= !is_open(id.index);
                    let append = Append::new(
                        outcomes.len(),
                        *partition,
                        id,
                        owner_of(id.index),
                        batch,
                        converted,
                    );
                    progress.accept(call, &span.topic, &topic.config, append)
                }
                Err(NotValidated::Rejected(rejection)) => progress.reject(&rejection),
                Err(NotValidated::Postponed(delay)) => {
                    progress.postponed = Some(Box::new(SlowBatch {
                        id,
                        delay,
                        rules: rules.clone(),
                        config: Rc::clone(&topic.config),
                    }));
                    break;
                }
            };
            outcomes.push(outcome);
        }
        Ok(())
    }

    pub(super) async fn validate_slowly(&mut self, progress: &mut Progress, slow: Box<SlowBatch>) {
        let (shard, position) = (&self.call.connection.shard, self.outcomes.len());
        let partition = self.request.partitions[position];
        progress.forget_sent(position);
        let records = self.request.records(&partition).unwrap_or_default();
        let validated =
            batch_validation::resume(shard, slow.delay, records, slow.rules, &slow.config);
        let outcome = match validated.await {
            Ok((records, batch)) => {
                progress.needs_opening = true;
                let append = Append::new(
                    position,
                    partition,
                    slow.id,
                    shard.owner_of(slow.id),
                    batch,
                    Some(records),
                );
                let topic = self.request.topic_of(&partition);
                progress.accept(&self.call, topic, &slow.config, append)
            }
            Err(rejection) => progress.reject(&rejection),
        };
        self.outcomes.push(outcome);
    }
}

impl Progress {
    fn spend_one(&mut self) -> Result<(), Wait> {
        self.batches_left = self.batches_left.checked_sub(1).ok_or(Wait::Turn)?;
        Ok(())
    }

    /// Drops the batches before `position`, which are with their owners.
    fn forget_sent(&mut self, position: usize) {
        assert_eq!(self.sent, self.appends.len(), "every valid batch was sent");
        self.first_position = position;
        self.appends.clear();
        self.sent = 0;
        self.is_sorted = false;
    }

    /// Lists a valid batch, and returns its outcome so far.
    #[inline(always)]
    fn accept(
        &mut self,
        call: &Call,
        topic: &TopicRef,
        config: &TopicConfig,
        mut append: Append,
    ) -> ProduceOutcome {
        if append.bytes() > config.segment_bytes as usize {
            return ProduceOutcome::failed(ErrorCode::RecordListTooLarge, None);
        }
        append.look_up_refusal(&call.connection.shard, topic);
        call.connection.traffic.add(append.traffic());
        if append.header().is_transactional() {
            match self
                .verified
                .get(append.position)
                .unwrap_or(&NO_TRANSACTION)
            {
                Ok(admission) => append.admission = *admission,
                Err(unverified) => return unverified.outcome(),
            }
        }
        self.appends.push(append);
        ProduceOutcome::failed(ErrorCode::UnknownServerError, None)
    }

    #[cold]
    fn reject(&mut self, rejection: &BatchRejection) -> ProduceOutcome {
        let mut outcome = rejection.outcome();
        if outcome.record_errors.len() > self.record_errors_left {
            outcome.record_errors = Vec::new();
        }
        self.record_errors_left -= outcome.record_errors.len();
        outcome
    }
}

/// Authorizes the transactional id. The batch headers, not the request's field, decide whether the produce is
/// transactional (CVE-2018-17196).
pub(super) fn authorize_transaction(
    call: &Call,
    request: &ProduceRequest,
) -> Result<(), ErrorCode> {
    let mut batches = request
        .partitions
        .iter()
        .filter_map(|partition| request.records_slice(partition));
    let is_transactional =
        |batch| BatchHeader::parse(batch).is_ok_and(|header| header.is_transactional());
    if !call.authorizer().is_enforced() || !batches.any(is_transactional) {
        return Ok(());
    }
    let id = request.transactional_id.as_deref();
    call.authorizer().authorize_transactional_id(
        Write,
        id.ok_or(ErrorCode::TransactionalIdAuthorizationFailed)?,
    )
}

/// What applies to all batches of a request for one topic.
pub(super) struct TopicRules<'a> {
    pub(super) image: &'a TopicImage,
    config: Rc<TopicConfig>,
    batch_rules: ProduceRules,
}

impl<'a> TopicRules<'a> {
    /// Resolves and authorizes a topic of the request.
    pub(super) fn resolve(
        call: &Call,
        image: &'a ClusterImage,
        named: &TopicRef,
    ) -> Result<Self, ErrorCode> {
        let connection = &call.connection;
        let authorized = &connection.authorized_topics;
        let topic = call
            .authorizer()
            .resolve_topic(authorized, image, named, Write)?;
        if topic.internal && call.header.client_id.as_deref() != Some(ADMIN_CLIENT_ID) {
            return Err(ErrorCode::InvalidTopicException);
        }
        let config = connection.shard.topic_config(image, topic);
        let batch_rules = ProduceRules {
            now_ms: clock::now_ms(),
            produce_version: call.header.api_version,
            trusts_compressed_batches: trusts_compressed_batches(topic, &config),
            ..produce_rules(&config, &connection.shard.settings)
        };
        Ok(Self {
            image: topic,
            config,
            batch_rules,
        })
    }

    /// The checks that the metadata allows. The owner checks the rest of the replica's state.
    pub(super) fn check_partition(
        &self,
        shard: &Shard,
        index: i32,
        acks: i16,
    ) -> Result<(), ErrorCode> {
        let partition = self
            .image
            .partition(index)
            .ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if !matches!(acks, ACKS_NONE | ACKS_LEADER | ACKS_ALL) {
            return Err(ErrorCode::InvalidRequiredAcks);
        }
        if partition.leader != shard.settings.node_id {
            ReplicaState::Follower.check(Access::Produce)?;
        }
        if acks == ACKS_ALL && !has_min_isr(partition, self.config.min_insync_replicas as usize) {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        Ok(())
    }
}

/// Why a batch was rejected before it was sent to the owning shard.
#[derive(Debug)]
pub(crate) enum BatchRejection {
    Code(ErrorCode),
    Batch(BatchError),
    /// An empty message set, which Kafka acknowledges without an offset.
    NoMessages,
}

impl From<ErrorCode> for BatchRejection {
    fn from(code: ErrorCode) -> Self {
        Self::Code(code)
    }
}

impl From<BatchError> for BatchRejection {
    fn from(error: BatchError) -> Self {
        Self::Batch(error)
    }
}

impl BatchRejection {
    fn outcome(&self) -> ProduceOutcome {
        match self {
            Self::Code(code) => ProduceOutcome::failed(*code, None),
            Self::Batch(error) => ProduceOutcome::rejected(error),
            Self::NoMessages => ProduceOutcome::appended(-1, -1, -1),
        }
    }
}
