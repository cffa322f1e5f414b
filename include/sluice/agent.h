/* The C interface of libsluice-agent, with which a program becomes an agent of a Sluice router: it
 * sends requests and messages to other agents, replies to them, and learns whether its messages
 * arrived. Every function except sluice_close() may be called from any thread. The library never
 * calls functions of the program.
 *
 *   sluice_agent* agent;
 *   sluice_error error;
 *   sluice_message* reply;
 *   if (sluice_open(&(sluice_options){.size = sizeof(sluice_options), .file = "translate.agent"},
 *                   &agent, &error)) return puts(error.text), 1;
 *   if (sluice_request(agent, "@translate/en-fr", "Good morning", 12, 30000, &reply, &error) == 0)
 *     puts(reply->data), sluice_free(reply);
 *
 * A destination is the name or the id (UUID) of an agent, "@" and a capability for any agent that
 * offers it, or "*" and a capability for all of them.
 */
#ifndef SLUICE_AGENT_H
#define SLUICE_AGENT_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define SLUICE_API __attribute__((visibility("default")))
#else
#define SLUICE_API
#endif

#define SLUICE_MAX_MESSAGE_BYTES (16 << 20)

typedef struct sluice_agent sluice_agent;

/* Why a call failed. */
enum sluice_reason {
  SLUICE_OK = 0,
  SLUICE_INVALID = 1,      /* an invalid argument, option or line in the agent's file */
  SLUICE_UNREACHABLE = 2,  /* no such agent, its host is down, or no router answers */
  SLUICE_REFUSED = 3,      /* by the other program, which has written the error's text */
  SLUICE_BUSY = 4,         /* the other agent has no room for more messages at present */
  SLUICE_TIMEOUT = 6,      /* the answer did not arrive in time */
  SLUICE_LOST_CONTACT = 7, /* the other agent received the message, but is silent since then */
  SLUICE_RESTARTED = 8,    /* the other agent's program has restarted */
  SLUICE_TOO_LARGE = 9,
  SLUICE_CANCELLED = 10,
  SLUICE_DENIED = 11,      /* by a router, because of the token, the tenant or a rule */
  SLUICE_CLOSED = 12,      /* the agent was closed, or belongs to the parent process */
  SLUICE_WOULD_BLOCK = 13, /* only with SLUICE_DONT_WAIT */
  SLUICE_SYSTEM = 14       /* an error of this host, such as no memory */
};

/* Whether the other agent has received the whole message. */
enum sluice_delivered {
  SLUICE_NOT_DELIVERED = 0,
  SLUICE_DELIVERED = 1,
  SLUICE_MAYBE_DELIVERED = 2
};

typedef struct sluice_error {
  int32_t reason;        /* enum sluice_reason */
  int32_t delivered;     /* enum sluice_delivered */
  int32_t retryable;     /* 1: the same call can succeed later */
  int32_t router_reason; /* reason in the router's notice (see the manual); 0: no notice */
  int32_t spare[4];      /* 0; fields with this name are reserved for later versions */
  char text[224];
} sluice_error;

typedef struct sluice_options {
  size_t size;         /* sizeof(sluice_options) */
  const char* file;    /* written by `sluice agent token`; the fields below override its lines */
  const char* name;    /* organisation/namespace/service/instance */
  const char* token;   /* 64 hexadecimal digits */
  const char* routers; /* addresses, separated by commas, best first; default port: 7600 */
  uint64_t max_memory; /* limit for messages in memory, in bytes; 0: 256 MiB */
  uint32_t tenant;
  uint32_t max_waiting;       /* maximum number of unanswered requests; 0: 1000 */
  uint32_t accept_timeout_ms; /* time for another agent to accept a message; 0: 10 s */
  uint32_t open_timeout_ms;   /* time for a router to register the agent; 0: 5 s */
  uint32_t compress;          /* compress messages from this size on; 0: as in the file, or never */
} sluice_options;

/* Flags of messages, calls and replies. */
enum sluice_flag {
  SLUICE_ANSWER_WANTED = 1, /* message: it is a request. call: expects a reply */
  SLUICE_PART = 2,          /* message: a part. call: deliver the reply in parts, as they arrive */
  SLUICE_LAST = 4,          /* the last part */
  SLUICE_REFUSE = 8,        /* reply: the data is the text of an error for the requester */
  SLUICE_UNCONFIRMED = 16,  /* message: its sender gets no confirmation */
  SLUICE_REPEATABLE = 32,   /* call: the request may be handled twice, which makes it faster */
  SLUICE_DONT_WAIT = 64,    /* fail with SLUICE_WOULD_BLOCK instead of waiting for room */
  SLUICE_AWAITED = 128,     /* call: sluice_wait() returns its events */
  SLUICE_MORE = 256,        /* call: the data is the first part; sluice_write() adds the others */
  SLUICE_BATCH = 512        /* call: may wait a moment, to be sent together with the next calls */
};

/* A received message. The program owns it, and must free it with sluice_free(). A zero byte, which
 * `size` does not include, follows the data. */
typedef struct sluice_message {
  const void* data;
  size_t size;
  uint64_t id;            /* of the request, or of the call that it answers */
  uint64_t deadline_ns;   /* end of the requester's wait (CLOCK_MONOTONIC); 0: no limit */
  const char* capability; /* to which it was sent, as in sluice_serve(); NULL: to the agent */
  uint8_t from[16];       /* id of the sender */
  uint32_t flags;
  uint32_t type; /* chosen by the sender */
  uint32_t part; /* number of the part, from 0 */
  uint32_t reserved;
  uint64_t spare[4];
} sluice_message;

typedef struct sluice_call {
  size_t size; /* sizeof(sluice_call) */
  const char* to;
  const void* data; /* copied */
  size_t data_size;
  uint64_t conversation; /* messages with the same number go to the same member; 0: none */
  void* user;            /* is returned in the call's events */
  uint32_t timeout_ms;   /* for the whole call; 0: no limit while the other agent is alive */
  uint32_t flags;
  uint32_t type; /* 0 to 65534; the receiver gets it in sluice_message */
} sluice_call;

enum sluice_event_kind {
  SLUICE_EVENT_MESSAGE = 1,   /* `message` has arrived; SLUICE_ANSWER_WANTED: a request */
  SLUICE_EVENT_REPLY = 2,     /* `message` is the reply to call `id`, or its last part */
  SLUICE_EVENT_PART = 3,      /* `message` is a part of the reply to call `id`; more follow */
  SLUICE_EVENT_DELIVERED = 4, /* the message of call `id` has arrived completely */
  SLUICE_EVENT_FAILED = 5,    /* call `id` ended with `error` */
  SLUICE_EVENT_CANCELLED = 6, /* the requester no longer waits for the reply to request `id` */
  SLUICE_EVENT_ROUTER = 7,    /* a router has registered the agent again, or `error` says why not */
  SLUICE_EVENT_ROOM = 8,      /* after SLUICE_WOULD_BLOCK: there is room for the reply to `id` */
  SLUICE_EVENT_READY = 9,     /* only after sluice_fd(): call `id` with SLUICE_AWAITED has events;
                                 call sluice_wait() until it returns 0 */
  SLUICE_EVENT_WRITABLE = 10, /* call `id` takes more parts after SLUICE_WOULD_BLOCK. Always from
                                 sluice_next(), also with SLUICE_AWAITED */
  SLUICE_EVENT_READABLE = 11  /* message `id` has more parts after sluice_read() returned 0 */
};

typedef struct sluice_event {
  int32_t kind; /* enum sluice_event_kind */
  int32_t reserved;
  uint64_t id;
  void* user;              /* of the call */
  sluice_message* message; /* to be freed with sluice_free(); may be NULL */
  uint64_t spare[4];
  sluice_error error;
} sluice_event;

/* Unless stated otherwise, functions that return int return 0 on success; on failure they return -1
 * and fill in `error`, which may be NULL. `timeout_ms`: time limit for the whole call; 0: no limit
 * while the other agent is alive. `wait_ms`: as in poll(); 0: does not wait; -1: no limit. */

/* Registers the agent with a router, and returns when the router has accepted it. */
SLUICE_API int sluice_open(const sluice_options* options, sluice_agent** agent,
                           sluice_error* error);
/* Unregisters and frees the agent. Open calls end. No other thread may use the agent any more. */
SLUICE_API void sluice_close(sluice_agent* agent);

/* Offers a capability, and returns when the router has confirmed it. */
SLUICE_API int sluice_serve(sluice_agent* agent, const char* capability, sluice_error* error);

/* Sends one datagram without confirmation. If `to` is an expression, waits up to 2 s for the router
 * to resolve it. */
SLUICE_API int sluice_post(sluice_agent* agent, const char* to, const void* data, size_t size,
                           sluice_error* error);
/* Sends a message, and returns when the other agent has received all of it. */
SLUICE_API int sluice_send(sluice_agent* agent, const char* to, const void* data, size_t size,
                           uint32_t timeout_ms, sluice_error* error);
/* Sends a request and waits for the reply. */
SLUICE_API int sluice_request(sluice_agent* agent, const char* to, const void* data, size_t size,
                              uint32_t timeout_ms, sluice_message** reply, sluice_error* error);

/* Begins a call and returns its id; 0: an error. sluice_next() returns the call's events.
 * Calls with SLUICE_BATCH are sent when 32 have gathered, when another call follows without it,
 * when the program waits for an event, and at the latest after a few milliseconds. */
SLUICE_API uint64_t sluice_submit(sluice_agent* agent, const sluice_call* call,
                                  sluice_error* error);
/* Cancels a call, also at the other agent. Its only further event is SLUICE_EVENT_FAILED. */
SLUICE_API int sluice_cancel(sluice_agent* agent, uint64_t id);

/* Waits for the next event of a call with SLUICE_AWAITED, otherwise like sluice_next(). Must be
 * called until the reply, SLUICE_EVENT_DELIVERED or SLUICE_EVENT_FAILED, by one thread at a time:
 * a second thread gets 0 immediately. */
SLUICE_API int sluice_wait(sluice_agent* agent, uint64_t id, sluice_event* event, int wait_ms);
/* Waits for the next event. Returns 1 for an event, 0 for none, -1 if the agent is closed. */
SLUICE_API int sluice_next(sluice_agent* agent, sluice_event* event, int wait_ms);
/* Returns a descriptor for poll() and event loops. When it is readable, call sluice_next() until it
 * returns 0. */
SLUICE_API int sluice_fd(sluice_agent* agent);

/* Replies to a request. For a reply in parts, set SLUICE_PART, and SLUICE_LAST for the last one.
 * The data may be in the request itself, which can be freed afterwards; a large part of it is then
 * sent without being copied. */
SLUICE_API int sluice_reply(sluice_agent* agent, const sluice_message* request, const void* data,
                            size_t size, uint32_t flags, sluice_error* error);
/* Frees a message. If a request was not answered, the requester gets an error. */
SLUICE_API void sluice_free(sluice_message* message);

/* Messages in parts, for data that are longer than 16 MiB or not complete yet. Each part can have
 * at most 16 MiB. */

/* Adds a part to the message of a call with SLUICE_MORE; the last one has SLUICE_LAST and may be
 * empty. If the other agent is slow, waits for room, unless `flags` has SLUICE_DONT_WAIT. Fails
 * with SLUICE_CANCELLED if the call has ended: its last event, which may be a reply, is then
 * available. */
SLUICE_API int sluice_write(sluice_agent* agent, uint64_t call, const void* data, size_t size,
                            uint32_t flags, sluice_error* error);
/* By default, the library joins messages in parts, and delivers them as a whole if they have at
 * most 16 MiB. After this call, SLUICE_EVENT_MESSAGE delivers only the first part, which has the
 * flag SLUICE_PART, and sluice_read() returns the others. */
SLUICE_API int sluice_accept_parts(sluice_agent* agent, sluice_error* error);
/* Waits for the next part of such a message. Returns 1 for a part, the last of which has
 * SLUICE_LAST, and 0 for none. After an error no other part will come: SLUICE_INVALID means that
 * the last one was read, SLUICE_CANCELLED that the sender has cancelled the message, or is gone. */
SLUICE_API int sluice_read(sluice_agent* agent, const sluice_message* message,
                           sluice_message** part, int wait_ms, sluice_error* error);
/* Returns a first part to the library, which then delivers the message again as a whole. Possible
 * only before another part was read. After an error, the program still owns the part. */
SLUICE_API int sluice_join(sluice_agent* agent, sluice_message* message, sluice_error* error);

/* Writes the id of the agent; zeros if `agent` is NULL. */
SLUICE_API void sluice_id(const sluice_agent* agent, uint8_t id[16]);
SLUICE_API const char* sluice_version(void);

#ifdef __cplusplus
}
#endif
#endif
