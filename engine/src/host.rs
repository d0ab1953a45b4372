//! What the module imports.

#[link(wasm_import_module = "host")]
extern "C" {
    fn random() -> u32;
    fn panicked(text: *const u8, length: usize);
    fn ignored(text: *const u8, length: usize);
}

getrandom::register_custom_getrandom!(fill_random);

fn fill_random(bytes: &mut [u8]) -> Result<(), getrandom::Error> {
    for chunk in bytes.chunks_mut(4) {
        // SAFETY: the call has no arguments.
        let word = unsafe { random() }.to_le_bytes();
        chunk.copy_from_slice(&word[..chunk.len()]);
    }
    Ok(())
}

/// Passes the text of a panic to the host, before the trap.
pub fn report_panics() {
    std::panic::set_hook(Box::new(|info| {
        let text = info.to_string();
        // SAFETY: the host only reads the text, during the call.
        unsafe { panicked(text.as_ptr(), text.len()) }
    }));
}

pub fn report_ignored(reason: &str) {
    // SAFETY: the host only reads the text, during the call.
    unsafe { ignored(reason.as_ptr(), reason.len()) }
}
