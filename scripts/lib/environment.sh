# The scripts that install, build and test source this file, so that they find the same tools and share one build.
scripts=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
# scripts/install links a toolchain there only if the machine's own is missing or too old.
export PATH=$scripts/.cache/toolchains/bin:$PATH:/usr/sbin:/sbin

# Sets the variables of the build that the system tests run. Another value of any of them makes Cargo build again.
use_test_build() {
    # These make a whole build faster and a rebuild slower.
    export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=0 CARGO_PROFILE_DEV_CODEGEN_UNITS=1
    export RUSTC_WORKSPACE_WRAPPER=$scripts/lib/rustc-for-tests
    # The tests start thousands of processes, so these seed their random numbers from the kernel, not from CPU jitter.
    export AWS_LC_SYS_NO_JITTER_ENTROPY=1
    # The Go clients build sooner without debug information.
    export GOFLAGS="-gcflags=all=-dwarf=false -ldflags=-w ${GOFLAGS:-}"
}
