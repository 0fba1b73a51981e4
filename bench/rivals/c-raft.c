/*
 * The closed loop of `flotilla bench versus` for Canonical's C raft. Each of the three members is a thread with its own
 * event loop, and uses the library's log and TCP transport. The state machine is an in-memory map.
 *
 * Usage: c-raft <port> <port> <port> <outstanding> <value bytes> <entries per snapshot> <warm-up ms> <measurement ms>
 *
 * Writes the logs and the latencies to the current directory. runProgram in src/tools/bench/versus/program.ts describes
 * the output.
 */
#define _GNU_SOURCE
#include <pthread.h>
#include <raft.h>
#include <raft/uv.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define MEMBERS 3
#define KEYS 1000
#define KEY_BYTES 8
/* The capacity of the map: a power of two, larger than KEYS. */
#define SLOTS 4096
/* The library writes a group of commands to one segment, so a group must be smaller than a segment. */
#define SEGMENT_BYTES (64 << 20)
#define MAX_GROUP_BYTES (8 << 20)
#define TIMER_MS 5

/* A command, or an entry of a snapshot. The library requires sizes to be multiples of 8. */
struct command {
    uint64_t client;
    char key[KEY_BYTES];
    char value[];
};

struct slot {
    char key[KEY_BYTES];
    char *value;
};

struct client {
    int id;
    uint64_t round;
    double sent_at;
    struct client *next;
};

struct member {
    struct uv_loop_s loop;
    struct uv_timer_s timer;
    struct uv_check_s check;
    struct uv_prepare_s prepare;
    struct raft_uv_transport transport;
    struct raft_io io;
    struct raft_fsm fsm;
    struct raft raft;
    struct slot slots[SLOTS];
    int has_clients;
};

static int ports[MEMBERS];
static int outstanding, snapshot_every;
static size_t value_bytes, command_bytes;
static double warm_up_seconds, seconds;

static struct member members[MEMBERS];
/* The clients are owned by the thread of the first member to become leader. */
static struct client *clients;
static struct client *idle;
static pthread_mutex_t election = PTHREAD_MUTEX_INITIALIZER;

static enum { WARM_UP, MEASURING, OVER } phase = WARM_UP;
static double phase_began_at, cpu_before;
static double *latencies;
static size_t latency_count, latency_capacity;

static double now(void)
{
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static double cpu_seconds(void)
{
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    return usage.ru_utime.tv_sec + usage.ru_stime.tv_sec + (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

/* Exits if a library call failed. */
static void must(int status, const char *what)
{
    if (status == 0) return;
    fprintf(stderr, "%s: %s\n", what, raft_strerror(status));
    _exit(1);
}

/* Finds the slot of a key, or the free slot where it belongs. */
static struct slot *find_slot(struct member *member, const char *key)
{
    uint64_t hash = 14695981039346656037u;
    for (int i = 0; i < KEY_BYTES; i++) hash = (hash ^ (unsigned char)key[i]) * 1099511628211u;
    for (size_t at = hash % SLOTS;; at = (at + 1) % SLOTS) {
        struct slot *slot = &member->slots[at];
        if (slot->value == NULL || memcmp(slot->key, key, KEY_BYTES) == 0) return slot;
    }
}

static void put(struct member *member, const struct command *command)
{
    struct slot *slot = find_slot(member, command->key);
    if (slot->value == NULL) slot->value = malloc(value_bytes);
    memcpy(slot->key, command->key, KEY_BYTES);
    memcpy(slot->value, command->value, value_bytes);
}

static void on_reply(struct client *client)
{
    if (phase == MEASURING) {
        if (latency_count == latency_capacity) {
            latency_capacity = latency_capacity == 0 ? 1 << 20 : 2 * latency_capacity;
            latencies = realloc(latencies, latency_capacity * sizeof *latencies);
        }
        latencies[latency_count++] = now() - client->sent_at;
    }
    client->next = idle;
    idle = client;
}

static int apply(struct raft_fsm *fsm, const struct raft_buffer *buffer, void **result)
{
    struct member *member = fsm->data;
    const struct command *command = buffer->base;
    put(member, command);
    *result = NULL;
    /* The library calls back only once per group of commands, so each client gets its reply here instead. */
    if (member->has_clients) on_reply(&clients[command->client]);
    return 0;
}

static int take_snapshot(struct raft_fsm *fsm, struct raft_buffer *buffers[], unsigned *count)
{
    struct member *member = fsm->data;
    char *to = raft_malloc(KEYS * command_bytes);
    *count = 1;
    *buffers = raft_malloc(sizeof **buffers);
    (*buffers)[0].base = to;
    for (int i = 0; i < SLOTS; i++) {
        const struct slot *slot = &member->slots[i];
        if (slot->value == NULL) continue;
        struct command *command = (struct command *)to;
        memset(command, 0, command_bytes);
        memcpy(command->key, slot->key, KEY_BYTES);
        memcpy(command->value, slot->value, value_bytes);
        to += command_bytes;
    }
    (*buffers)[0].len = to - (char *)(*buffers)[0].base;
    return 0;
}

static int restore_snapshot(struct raft_fsm *fsm, struct raft_buffer *buffer)
{
    const char *end = (char *)buffer->base + buffer->len;
    for (const char *from = buffer->base; from < end; from += command_bytes) put(fsm->data, (const struct command *)from);
    raft_free(buffer->base);
    return 0;
}

static void on_group(struct raft_apply *request, int status, void *result)
{
    (void)result;
    must(status, "a group of commands");
    free(request);
}

/* Sends the next command of each idle client. The commands are batched into one call and one write. */
static void send_commands(struct member *member)
{
    static struct raft_buffer *group;
    if (!member->has_clients || phase == OVER) return;
    if (group == NULL) group = malloc(outstanding * sizeof *group);
    while (idle != NULL) {
        unsigned count = 0;
        for (; idle != NULL && (count == 0 || (count + 1) * command_bytes <= MAX_GROUP_BYTES); idle = idle->next) {
            struct command *command = raft_malloc(command_bytes);
            memset(command, 0, command_bytes);
            command->client = idle->id;
            snprintf(command->key, KEY_BYTES, "k%d", (int)((idle->id * 31 + idle->round++) % KEYS));
            memset(command->value, 'x', value_bytes);
            group[count++] = (struct raft_buffer){.base = command, .len = command_bytes};
            idle->sent_at = now();
        }
        must(raft_apply(&member->raft, calloc(1, sizeof(struct raft_apply)), group, count, on_group), "raft_apply");
    }
}

static void on_check(struct uv_check_s *check) { send_commands(check->data); }
static void on_prepare(struct uv_prepare_s *prepare) { send_commands(prepare->data); }

/* Prints the result and exits. */
static void finish(double took)
{
    double cpu = cpu_seconds() - cpu_before;
    FILE *file = fopen("latencies", "w");
    if (file == NULL) must(RAFT_IOERR, "latencies");
    for (size_t i = 0; i < latency_count; i++) fprintf(file, "%.0f\n", latencies[i] * 1e6);
    if (fclose(file) != 0) must(RAFT_IOERR, "latencies");
    printf("done %zu %.0f %.0f\n", latency_count, took * 1e6, cpu * 1e3);
    fflush(stdout);
    _exit(0);
}

static void on_timer(struct uv_timer_s *timer)
{
    struct member *member = timer->data;
    if (!member->has_clients) {
        if (raft_state(&member->raft) != RAFT_LEADER) return;
        pthread_mutex_lock(&election);
        int is_first = clients == NULL;
        if (is_first) clients = calloc(outstanding, sizeof *clients);
        pthread_mutex_unlock(&election);
        if (!is_first) return;
        member->has_clients = 1;
        for (int i = 0; i < outstanding; i++) {
            clients[i].id = i;
            clients[i].next = idle;
            idle = &clients[i];
        }
        phase_began_at = now();
        return;
    }
    double took = now() - phase_began_at;
    if (phase == WARM_UP && took >= warm_up_seconds) {
        phase = MEASURING;
        phase_began_at = now();
        cpu_before = cpu_seconds();
    } else if (phase == MEASURING && took >= seconds && latency_count > 0) {
        phase = OVER;
        finish(took);
    }
}

/*
 * The library's transport leaves Nagle's algorithm on, which can delay a small message by 40 ms. Wrapping its
 * connect function lets us turn that off. The two saved pointers are the same for all members.
 */
static int (*library_connect)(struct raft_uv_transport *, struct raft_uv_connect *, raft_id, const char *, raft_uv_connect_cb);
static raft_uv_connect_cb library_on_connect;

static void on_connect(struct raft_uv_connect *request, struct uv_stream_s *stream, int status)
{
    if (status == 0) uv_tcp_nodelay((uv_tcp_t *)stream, 1);
    library_on_connect(request, stream, status);
}

static int connect_without_delay(struct raft_uv_transport *transport, struct raft_uv_connect *request, raft_id id,
                                 const char *address, raft_uv_connect_cb callback)
{
    library_on_connect = callback;
    return library_connect(transport, request, id, address, on_connect);
}

static void *run_member(void *argument)
{
    struct member *member = argument;
    int id = (int)(member - members) + 1;
    char folder[32], address[32];
    struct raft_configuration configuration;

    snprintf(folder, sizeof folder, "member%d", id);
    if (mkdir(folder, 0700) != 0) must(RAFT_IOERR, folder);
    uv_loop_init(&member->loop);
    must(raft_uv_tcp_init(&member->transport, &member->loop), "raft_uv_tcp_init");
    library_connect = member->transport.connect;
    member->transport.connect = connect_without_delay;
    must(raft_uv_init(&member->io, &member->loop, folder, &member->transport), "raft_uv_init");
    raft_uv_set_connect_retry_delay(&member->io, 50);
    raft_uv_set_segment_size(&member->io, SEGMENT_BYTES);

    member->fsm = (struct raft_fsm){
        .version = 1, .data = member, .apply = apply, .snapshot = take_snapshot, .restore = restore_snapshot};
    snprintf(address, sizeof address, "127.0.0.1:%d", ports[id - 1]);
    must(raft_init(&member->raft, &member->io, &member->fsm, id, address), "raft_init");
    raft_configuration_init(&configuration);
    for (int i = 1; i <= MEMBERS; i++) {
        snprintf(address, sizeof address, "127.0.0.1:%d", ports[i - 1]);
        must(raft_configuration_add(&configuration, i, address, RAFT_VOTER), "raft_configuration_add");
    }
    must(raft_bootstrap(&member->raft, &configuration), "raft_bootstrap");
    raft_configuration_close(&configuration);
    raft_set_snapshot_threshold(&member->raft, snapshot_every);
    raft_set_snapshot_trailing(&member->raft, snapshot_every);
    raft_set_pre_vote(&member->raft, true);
    must(raft_start(&member->raft), "raft_start");

    uv_timer_init(&member->loop, &member->timer);
    uv_check_init(&member->loop, &member->check);
    uv_prepare_init(&member->loop, &member->prepare);
    member->timer.data = member->check.data = member->prepare.data = member;
    uv_timer_start(&member->timer, on_timer, TIMER_MS, TIMER_MS);
    uv_check_start(&member->check, on_check);
    uv_prepare_start(&member->prepare, on_prepare);
    uv_run(&member->loop, UV_RUN_DEFAULT);
    return NULL;
}

int main(int argc, char **argv)
{
    pthread_t threads[MEMBERS];
    if (argc != MEMBERS + 6) return 2;
    for (int i = 0; i < MEMBERS; i++) ports[i] = atoi(argv[1 + i]);
    char **numbers = argv + 1 + MEMBERS;
    outstanding = atoi(numbers[0]);
    value_bytes = atoi(numbers[1]);
    command_bytes = (sizeof(struct command) + value_bytes + 7) / 8 * 8;
    snapshot_every = atoi(numbers[2]);
    warm_up_seconds = atoi(numbers[3]) / 1e3;
    seconds = atoi(numbers[4]) / 1e3;
    for (int i = 0; i < MEMBERS; i++) pthread_create(&threads[i], NULL, run_member, &members[i]);
    for (int i = 0; i < MEMBERS; i++) pthread_join(threads[i], NULL);
    return 1;
}
