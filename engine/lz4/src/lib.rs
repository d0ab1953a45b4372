//! The block decoder of lz4_flex, with fixed memory for one block and its content.

use std::sync::Mutex;

const BLOCK_BYTES_MAX: usize = 64 * 1024;

static INPUT: Mutex<[u8; BLOCK_BYTES_MAX]> = Mutex::new([0; BLOCK_BYTES_MAX]);
static OUTPUT: Mutex<[u8; BLOCK_BYTES_MAX]> = Mutex::new([0; BLOCK_BYTES_MAX]);

#[no_mangle]
pub extern "C" fn input() -> *mut u8 {
    INPUT.lock().unwrap().as_mut_ptr()
}

#[no_mangle]
pub extern "C" fn output() -> *const u8 {
    OUTPUT.lock().unwrap().as_ptr()
}

/// Decodes `length` bytes at `input()`. Returns the size of the content at `output()`, or -1 for an invalid block.
#[no_mangle]
pub extern "C" fn decode(length: usize) -> isize {
    let block = &INPUT.lock().unwrap()[..length];
    let content = &mut OUTPUT.lock().unwrap()[..];
    lz4_flex::block::decompress_into(block, content).map_or(-1, |size| size as isize)
}
