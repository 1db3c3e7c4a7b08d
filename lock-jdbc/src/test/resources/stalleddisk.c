/* Preloaded into a test server. Its flushes wait while the file that STALLED_DISK names exists. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int flush(long call, int descriptor) {
    const char *flag = getenv("STALLED_DISK");
    while (flag != NULL && access(flag, F_OK) == 0) {
        usleep(10000);
    }
    return syscall(call, descriptor);
}

int fsync(int descriptor) {
    return flush(SYS_fsync, descriptor);
}

int fdatasync(int descriptor) {
    return flush(SYS_fdatasync, descriptor);
}
