//! The changelog offsets that a member reports for its tasks, kept for `StreamsGroupDescribe`. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::streams_group_heartbeat_request::TaskOffset;
use protocol::messages::{
    StreamsGroupHeartbeatRequest as Request, streams_group_describe_response as described,
};

use super::layout::Layout;
use super::tasks::Task;

#[derive(Debug, Default)]
pub(super) struct TaskOffsets {
    offsets: BTreeMap<Task, i64>,
    end_offsets: BTreeMap<Task, i64>,
}

impl TaskOffsets {
    /// A list that the request omits is unchanged.
    pub(super) fn update(&mut self, request: &Request, layout: &Layout) {
        if let Some(reported) = &request.task_offsets {
            self.offsets = of_known_tasks(reported, layout);
        }
        if let Some(reported) = &request.task_end_offsets {
            self.end_offsets = of_known_tasks(reported, layout);
        }
    }

    /// Returns the offsets and the end offsets.
    pub(super) fn describe(&self) -> [Vec<described::TaskOffset>; 2] {
        [&self.offsets, &self.end_offsets].map(|offsets| {
            offsets
                .iter()
                .map(|((subtopology, partition), offset)| described::TaskOffset {
                    subtopology_id: subtopology.to_string(),
                    partition: *partition,
                    offset: *offset,
                })
                .collect()
        })
    }
}

/// Rejects a request that reports two offsets, or two end offsets, for a task.
pub(super) fn check_distinct(request: &Request) -> Result<(), ApiError> {
    let lists = [&request.task_offsets, &request.task_end_offsets];
    let duplicate = lists.into_iter().flatten().find_map(|reported| {
        let mut seen = BTreeSet::new();
        let mut tasks = reported
            .iter()
            .map(|entry| (&entry.subtopology_id, entry.partition));
        tasks.find(|task| !seen.insert(*task))
    });
    let Some((subtopology, partition)) = duplicate else {
        return Ok(());
    };
    let message = format!(
        "Task offsets contain a duplicate entry for subtopology {subtopology} and partition {partition}."
    );
    Err(ApiError::new(ErrorCode::InvalidRequest, message))
}

/// Leaves out the tasks that the topology does not have, which bounds the memory.
fn of_known_tasks(reported: &[TaskOffset], layout: &Layout) -> BTreeMap<Task, i64> {
    let known = reported.iter().filter_map(|entry| {
        let (id, subtopology) = layout
            .subtopologies
            .get_key_value(entry.subtopology_id.as_str())?;
        let is_known = (0..subtopology.tasks).contains(&entry.partition);
        is_known.then(|| ((Rc::clone(id), entry.partition), entry.offset))
    });
    known.collect()
}
