// Runs a program whose every fsync and fdatasync takes a given time at least:
//
//     slow-flush MICROSECONDS PROGRAM [ARGUMENT...]
//
// The kernel hands each such call to a process beside the program (seccomp user notification, Linux 5.19), which makes
// it on the same open file and gives its result back when the time is over. Nothing else is held up or traced, and the
// program keeps the process id that it was started with.
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// SECCOMP_IOCTL_NOTIF_SET_FLAGS with SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP, which older headers lack.
#define WAKE_ON_THE_SAME_PROCESSOR SECCOMP_IOW(4, __u64), 1

enum { FLUSHES_AT_ONCE = 16, SECOND = 1000000000 };

static long nanoseconds;
static pid_t program;
static int program_handle, listener, waiters;

static long must(long result, const char *what)
{
    if (result < 0)
        err(1, "%s", what);
    return result;
}

// For one thread and one call: waking all would take processors from what is measured.
static void wait_for_next(int operation)
{
    struct epoll_event event = { .events = EPOLLIN | EPOLLONESHOT };
    must(epoll_ctl(waiters, operation, listener, &event), "epoll_ctl");
}

static struct seccomp_notif_resp flush(const struct seccomp_notif *call)
{
    struct seccomp_notif_resp answer = { .id = call->id };
    if (syscall(SYS_tgkill, program, call->pid, 0) < 0) {
        // A child of the program has other descriptors: it makes the call itself, after the time.
        answer.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
        return answer;
    }

    int file = syscall(SYS_pidfd_getfd, program_handle, (int)call->data.args[0], 0);
    if (file < 0 || syscall(call->data.nr, file) < 0)
        answer.error = -errno;
    close(file);
    return answer;
}

static void *answer_calls(void *unused)
{
    for (;;) {
        struct epoll_event event;
        if (epoll_wait(waiters, &event, 1, -1) < 1)
            continue;
        if (event.events & EPOLLHUP)
            _exit(0);

        struct timespec end;
        clock_gettime(CLOCK_MONOTONIC, &end);
        end.tv_sec += (end.tv_nsec + nanoseconds) / SECOND;
        end.tv_nsec = (end.tv_nsec + nanoseconds) % SECOND;
        struct seccomp_notif call = { 0 };
        int is_withdrawn = ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) < 0;
        wait_for_next(EPOLL_CTL_MOD);
        if (is_withdrawn)
            continue;

        struct seccomp_notif_resp answer = flush(&call);
        while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) == EINTR) {
        }
        ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &answer);
    }
    return unused;
}

static void supervise(int channel)
{
    int theirs;
    if (read(channel, &theirs, sizeof theirs) != sizeof theirs)
        _exit(1);
    program_handle = must(syscall(SYS_pidfd_open, program, 0), "pidfd_open");
    listener = must(syscall(SYS_pidfd_getfd, program_handle, theirs, 0), "no access to the program's descriptors");
    ioctl(listener, WAKE_ON_THE_SAME_PROCESSOR); // from Linux 6.6 on
    prctl(PR_SET_TIMERSLACK, 1);
    waiters = must(epoll_create1(0), "epoll_create1");
    wait_for_next(EPOLL_CTL_ADD);
    for (int i = 1; i < FLUSHES_AT_ONCE; i++) {
        pthread_t thread;
        if ((errno = pthread_create(&thread, NULL, answer_calls, NULL)) != 0)
            err(1, "pthread_create");
    }
    must(write(channel, "", 1), "write");
    answer_calls(NULL);
}

static int install_filter(void)
{
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0), // the number of the call
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog filter = { sizeof steps / sizeof *steps, steps };
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); // what an ordinary user needs for a filter

    // No signal interrupts a real flush.
    int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
    return must(syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter), "the kernel takes no filter");
}

int main(int count, char **arguments)
{
    if (count < 3 || (nanoseconds = atol(arguments[1]) * 1000) <= 0)
        errx(2, "usage: slow-flush MICROSECONDS PROGRAM [ARGUMENT...]");

    int channel[2];
    must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, channel), "socketpair");
    program = getpid();
    pid_t supervisor = must(fork(), "fork");
    close(channel[supervisor == 0]);
    if (supervisor == 0)
        supervise(channel[0]);

    prctl(PR_SET_PTRACER, supervisor, 0, 0, 0); // where only ancestors may look into a process
    int ours = install_filter();
    char is_ready;
    if (write(channel[1], &ours, sizeof ours) < 0 || read(channel[1], &is_ready, 1) != 1)
        return 1;
    execvp(arguments[2], arguments + 2);
    err(127, "%s", arguments[2]);
}
