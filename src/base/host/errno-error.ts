const ERRNO_MESSAGES: Readonly<Record<string, string>> = {
  EBADF: 'bad file descriptor',
  ECONNRESET: 'connection reset by peer',
  EEXIST: 'file already exists',
  EINVAL: 'invalid argument',
  EIO: 'i/o error',
  EISDIR: 'illegal operation on a directory',
  ENOENT: 'no such file or directory',
  ENOSPC: 'no space left on device',
  ENOTDIR: 'not a directory',
  ENOTEMPTY: 'directory not empty',
}

/**
 * Creates an error like that of a failed system call in Node.js, for a call that is simulated or
 * sure to fail. `errnoOf` reads its code.
 */
export function errnoError(code: string, syscall: string, subject: string): Error {
  const error = new Error(`${code}: ${ERRNO_MESSAGES[code] ?? 'simulated failure'}, ${syscall} '${subject}'`)
  return Object.assign(error, { code, syscall })
}
