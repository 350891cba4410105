//! What `/readyz` and `/safe-to-stop` find out about this node and its cluster. Pure and shell; each file says which.

pub(super) mod catch_up;
pub(super) mod evidence;
pub(super) mod stop;
