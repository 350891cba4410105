//! Tests the link against controllers that follow the protocol and controllers that violate it.

mod lifecycle;
mod mock_controller;
mod observer;
