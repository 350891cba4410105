//! `millrace log repair` on a simulated disk. The offline tools use plain file calls, so the log directory is copied to a real
//! one, repaired there by the product's code, and copied back.

use std::fs;
use std::path::Path;

use storage::offline::{Journals, Listed, RepairOptions, RepairPlan, check_partition};

use super::disk::Disk;

/// Repairs one partition as the manual says: one that is gone begins anew where it ended.
pub(crate) fn run(disk: &mut Disk, partition: &Path) {
    let log_dir = partition.parent().unwrap();
    let scratch = tempfile::tempdir().unwrap();
    copy_out(disk, log_dir, scratch.path());
    let copy = scratch.path().join(partition.file_name().unwrap());
    let journals = Journals::read(scratch.path()).unwrap();
    let listed = Listed::read(scratch.path()).unwrap().topic_of(&copy);
    if listed.is_none() && !copy.exists() {
        return; // the command fails for an unknown partition
    }
    let report = check_partition(&copy, listed, &journals, &mut |_| {}).unwrap();
    let options = RepairOptions {
        log_start_offset: Some(report.durable),
        ..RepairOptions::default()
    };
    let plan = RepairPlan::new(&report, options);
    tracing::info!("repair: {plan:?}");
    if let Ok(plan) = plan
        && !plan.steps.is_empty()
    {
        plan.apply(&journals, &report, 0).unwrap();
        remove_all(disk, partition);
        copy_in(disk, &copy, partition);
    }
}

/// Removes a partition directory with its files, if it is there.
pub(crate) fn remove_all(disk: &mut Disk, directory: &Path) {
    let Ok(names) = disk.list(directory) else {
        return;
    };
    for (name, _) in names {
        disk.unlink(&directory.join(name), false).unwrap();
    }
    disk.unlink(directory, true).unwrap();
}

fn copy_out(disk: &Disk, from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for (name, is_directory) in disk.list(from).unwrap() {
        let (from, to) = (from.join(&name), to.join(&name));
        if is_directory {
            copy_out(disk, &from, &to);
            continue;
        }
        let content = &disk.file(disk.find(&from).unwrap()).unwrap().now;
        let mut bytes = vec![0; usize::try_from(content.len()).unwrap()];
        content.read(0, &mut bytes);
        fs::write(to, bytes).unwrap();
    }
}

fn copy_in(disk: &mut Disk, from: &Path, to: &Path) {
    disk.make_dir(to).unwrap();
    let entries = fs::read_dir(from).unwrap();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name()).collect();
    names.sort();
    for name in names {
        let bytes = fs::read(from.join(&name)).unwrap();
        let node = disk.open(&to.join(&name), libc::O_CREAT).unwrap();
        let moment = disk.moment();
        let file = disk.file_mut(node).unwrap();
        file.write_durably(0, &bytes, moment);
    }
}
