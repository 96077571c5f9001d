/* Preloaded by bad-disk.ts. Delays fsync and shifts the wall clock, by the two numbers in the file FAULT_CONTROL_FILE. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

struct control {
  int32_t sync_delay_ms;
  int32_t clock_offset_s;
};

static const struct control no_faults;
static const volatile struct control *control = &no_faults;

/* The file is mapped, so that a change applies at once and reading the clock needs no system call. */
__attribute__((constructor)) static void map_control_file(void) {
  const char *path = getenv("FAULT_CONTROL_FILE");
  int file = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
  if (file < 0) return;
  void *mapped = mmap(NULL, sizeof no_faults, PROT_READ, MAP_SHARED, file, 0);
  if (mapped != MAP_FAILED) control = mapped;
  close(file);
}

/* Sleeps in short steps, so that a call in progress also ends when the delay is lowered. */
static void wait_for_disk(void) {
  for (int32_t waited_ms = 0; waited_ms < control->sync_delay_ms; waited_ms += 50) {
    struct timespec step = {0, 50 * 1000 * 1000};
    while (nanosleep(&step, &step) != 0 && errno == EINTR) continue;
  }
}

int fsync(int file) {
  wait_for_disk();
  return syscall(SYS_fsync, file);
}

int fdatasync(int file) {
  wait_for_disk();
  return syscall(SYS_fdatasync, file);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
  static int (*real)(clockid_t, struct timespec *);
  if (real == NULL) real = dlsym(RTLD_NEXT, "clock_gettime");
  int result = real(clock, time);
  if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) time->tv_sec += control->clock_offset_s;
  return result;
}

int gettimeofday(struct timeval *restrict time, void *restrict zone) {
  struct timespec now;
  int result = clock_gettime(CLOCK_REALTIME, &now);
  *time = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
  return result;
}
