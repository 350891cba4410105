//! Tests the observer against leaders that follow the protocol and leaders that violate it.

mod follower;
mod joining;
mod stand_in;
