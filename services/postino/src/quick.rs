//! The demo's quick build (`deploy/build.sh --quick`), which is not optimised.

use std::sync::LazyLock;

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// `deploy/refuse-quick.sh` looks for "quick build".
const NOTICE: &str = "a quick build; `deploy/run.sh --release` gives full speed";
/// In bytes. Unoptimised futures need more than the default.
const STACK: usize = 16 << 20;

const IS_QUICK: bool = match option_env!("POSTINO_QUICK_BUILD") {
    Some(value) => !value.is_empty(),
    None => false,
};

/// What `--version` prints after the name.
pub(crate) fn version() -> &'static str {
    static QUICK: LazyLock<String> = LazyLock::new(|| format!("{VERSION} ({NOTICE})"));
    if IS_QUICK { &QUICK } else { VERSION }
}

/// The last line of the demo's greeting. It is empty in other builds.
pub(crate) fn notice() -> String {
    match IS_QUICK {
        true => format!("\nThis is {NOTICE}.\n"),
        false => String::new(),
    }
}

/// Gives the runtime's threads the stack that this build needs.
pub(crate) fn size_stacks(runtime: &mut tokio::runtime::Builder) -> &mut tokio::runtime::Builder {
    match IS_QUICK {
        true => runtime.thread_stack_size(STACK),
        false => runtime,
    }
}
