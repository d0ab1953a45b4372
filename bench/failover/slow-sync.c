// With LD_PRELOAD, each fsync and fdatasync takes a second longer while the file in SLOW_SYNC exists.
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int delayed(long call, int fd) {
  const char *path = getenv("SLOW_SYNC");
  if (path && access(path, F_OK) == 0) sleep(1);
  return syscall(call, fd);
}

int fsync(int fd) { return delayed(SYS_fsync, fd); }
int fdatasync(int fd) { return delayed(SYS_fdatasync, fd); }
