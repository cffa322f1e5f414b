// The program of README.md in C. One thread reads orders; the others handle messages, or wait for a call each.
#define _GNU_SOURCE
#include <pthread.h>
#include <sluice/agent.h>
#include <sluice/agent_metadata.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

// An order. None is ever freed.
typedef struct Order {
  char* words[24];  // the first word, then "key=value"
  uint64_t call;
  char* metadata;  // encoded
  int is_taken;  // by the handler of its job
  struct Order* next;
} Order;

static sluice_agent* agent;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;  // for the list of orders
static pthread_cond_t added = PTHREAD_COND_INITIALIZER;
static Order* orders;

static const char* field(const Order* order, const char* key) {
  const size_t size = strlen(key);
  for (char* const* word = order->words + 1; *word; ++word)
    if (strncmp(*word, key, size) == 0 && (*word)[size] == '=') return *word + size + 1;
  return NULL;
}
static uint32_t number(const Order* order, const char* key) {
  return field(order, key) ? (uint32_t)atol(field(order, key)) : 0;
}
static int has(const Order* order, const char* key, const char* value) {
  return field(order, key) && strcmp(field(order, key), value) == 0;
}
static int is(const Order* order, const char* what) { return strcmp(order->words[0], what) == 0; }

static Order* read_order(void) {
  char* line = NULL;
  size_t room = 0;
  if (getline(&line, &room, stdin) <= 0) _exit(0);
  Order* order = calloc(1, sizeof *order);
  for (char** word = order->words; (*word = strsep(&line, "\t\n")) != NULL; ++word)
    for (char* at = *word; (at = strchr(at, '\v')) != NULL;) *at = '\n';
  return order;
}

// ---- A line is begun, gets its fields, and is ended.

static void put(const char* key, const char* value) {
  if (!value) return;
  printf("\t%s=", key);
  for (; *value; ++value) putchar(*value == '\n' ? '\v' : *value);
}
static void put_id(const char* key, const uint8_t* id) {
  printf("\t%s=", key);
  for (int i = 0; i < 16; ++i) printf(i == 4 || i == 6 || i == 8 || i == 10 ? "-%02x" : "%02x", id[i]);
}
static void put_caller(const sluice_message* message) {
  const sluice_caller* who = sluice_caller_of(message);
  if (who) printf("\tcaller=%s %s %u %s", who->name, who->service, who->tenant, who->pass_id);
  if (who && who->user) printf(" %s", who->user);
}
static void put_traceparent(const sluice_message* message) {
  char text[SLUICE_TRACEPARENT_BYTES];
  if (sluice_traceparent(message, text)) put("traceparent", text);
  if (*sluice_tracestate(message)) put("tracestate", sluice_tracestate(message));
}
static void put_attached(const sluice_message* message) {
  const char *key, *encoded = sluice_metadata(message);
  for (size_t i = 0; (key = sluice_metadata_key(message, i)) != NULL; ++i)
    printf("%s%s=%s", i ? "\v" : "\tmetadata=", key, sluice_metadata_value(message, key));
  const sluice_user* user = sluice_user_of(message);
  if (user) printf("\tuser=%s/%s", user->service, user->name), put("delegated", user->delegated ? "1" : NULL);
  if (*encoded) printf("\theaders=Sluice-Metadata=%s", encoded);
  if (user) printf("%sSluice-For-User=%s", *encoded ? "\v" : "\theaders=", user->header);
}
static void begin(const char* what, const char* key, const char* value) {
  flockfile(stdout);
  fputs(what, stdout);
  put(key, value);
}
static void end(void) {
  putchar('\n');
  fflush(stdout);
  funlockfile(stdout);
}

static void say_message(const char* what, const Order* order, const sluice_message* message) {
  begin(what, "id", field(order, "id"));
  if (message) put("text", message->data), put_id("sender", message->from), put_caller(message);
  if (message) put_traceparent(message);
  end();
}
static void say_error(const char* what, const char* id, const sluice_error* error) {
  static const char* const reasons[] = {"ok", "invalid", "unreachable", "refused", "busy", "", "timeout",
      "lost contact", "restarted", "too large", "cancelled", "denied", "closed", "would block", "system"};
  static const char* const delivered[] = {"no", "yes", "unknown"};
  begin(what, "id", id);
  printf("\treason=%s\tdelivered=%s\tcode=%d", reasons[error->reason], delivered[error->delivered], error->code);
  put("retryable", error->retryable ? "1" : NULL);
  put("text", sluice_error_text(error));
  end();
}

static void in_thread(void* (*function)(void*), void* argument) {
  pthread_t thread;
  if (pthread_create(&thread, NULL, function, argument) || pthread_detach(thread)) abort();
}

// ---- Calls.

// Returns the text of the error, or NULL.
static void* await_call(void* given) {
  const Order* order = given;
  sluice_event event = {.kind = SLUICE_EVENT_PART};
  while (event.kind == SLUICE_EVENT_PART && sluice_wait(agent, order->call, &event, -1) == 1) {
    if (event.kind == SLUICE_EVENT_FAILED) {
      say_error("failed", field(order, "id"), &event.error);
      return strdup(sluice_error_text(&event.error));
    }
    const int is_stream = has(order, "kind", "stream");
    if (is_stream && event.message && event.message->size > 0) say_message("part", order, event.message);
    if (event.kind != SLUICE_EVENT_PART) say_message("done", order, is_stream ? NULL : event.message);
    sluice_free(event.message);
  }
  return NULL;
}

static size_t piece_of(const char* data) { return strcspn(data, " ") + (strchr(data, ' ') != NULL); }

// Returns 0 after it has reported that the order's metadata is invalid.
static int encode_metadata(Order* order) {
  if (!field(order, "metadata")) return 1;
  order->metadata = calloc(1, SLUICE_METADATA_BYTES);
  sluice_error error;
  for (char* rest = strdup(field(order, "metadata")); rest && *rest;) {
    char* value = strsep(&rest, "\n");
    const char* key = strsep(&value, "=");
    if (sluice_metadata_set(order->metadata, key, value, &error))
      return say_error("failed", field(order, "id"), &error), 0;
  }
  return 1;
}

static sluice_call call_of(const Order* order, const sluice_message* parent) {
  const char* data = field(order, "data");
  const int is_post = has(order, "kind", "post"), in_pieces = number(order, "pieces");
  sluice_call call = {.size = sizeof call, .to = field(order, "to"), .data = data,
      .data_size = in_pieces ? piece_of(data) : strlen(data), .type = number(order, "type"), .parent = parent,
      .timeout_ms = number(order, is_post ? "lifetime" : "timeout"), .priority = number(order, "priority"),
      .wait_ms = number(order, "wait"), .silence_ms = number(order, "silence"),
      .traceparent = field(order, "traceparent"), .tracestate = field(order, "tracestate"),
      .metadata = order->metadata, .for_user = field(order, "for_user")};
  if (call.metadata) call.flags |= SLUICE_METADATA;
  if (call.for_user) call.flags |= SLUICE_FOR_USER;
  if (call.tracestate) call.flags |= SLUICE_TRACESTATE;
  if (call.traceparent) call.flags |= SLUICE_TRACEPARENT;
  if (field(order, "trace")) call.flags |= SLUICE_TRACE;
  if (field(order, "priority")) call.flags |= SLUICE_PRIORITY;
  const char* conversation = field(order, "conversation");
  if (conversation) call.conversation = sluice_conversation(conversation, strlen(conversation));
  if (parent && !field(order, "detached")) call.flags |= SLUICE_NESTED;
  return call;
}

// Returns whether there is a call to wait for.
static int begin_call(Order* order, const sluice_message* parent) {
  sluice_call call = call_of(order, parent);
  const char* data = call.data;
  const int in_pieces = number(order, "pieces");
  sluice_error error;
  if (has(order, "kind", "post")) {
    if (sluice_post_call(agent, &call, &error)) return say_error("failed", field(order, "id"), &error), 0;
    return say_message("done", order, NULL), 0;
  }
  call.flags |= SLUICE_AWAITED | SLUICE_PATIENT | (in_pieces ? SLUICE_MORE : 0);
  if (field(order, "repeatable")) call.flags |= SLUICE_REPEATABLE;
  if (field(order, "eager")) call.flags |= SLUICE_EAGER;
  if (!has(order, "kind", "send")) call.flags |= SLUICE_ANSWER_WANTED;
  if (has(order, "kind", "stream")) call.flags |= SLUICE_PART;
  order->call = sluice_submit(agent, &call, &error);
  if (order->call == 0) return say_error("failed", field(order, "id"), &error), 0;
  while (in_pieces && *data) {
    data += piece_of(data);
    if (sluice_write(agent, order->call, data, piece_of(data), *data ? 0 : SLUICE_LAST, NULL)) break;
  }
  return 1;
}

// ---- Durable jobs.

static int job_operation(const Order* order, const sluice_message* parent, sluice_job_info* info,
                         sluice_message** result, sluice_error* error) {
  const char* id = field(order, "of");
  if (has(order, "op", "result")) return sluice_job_result(agent, id, number(order, "timeout"), result, error);
  if (has(order, "op", "payload")) return sluice_job_payload(agent, id, result, error);
  if (has(order, "op", "status")) return sluice_job_status(agent, id, info, error);
  if (has(order, "op", "cancel")) return sluice_job_cancel(agent, id, info, error);
  if (has(order, "op", "retry")) return sluice_job_retry(agent, id, info, error);
  const sluice_call call = call_of(order, parent);
  const sluice_job_options options = {.size = sizeof options, .key = field(order, "key"),
      .delay_ms = number(order, "delay"), .attempts = number(order, "attempts"),
      .attempt_timeout_ms = number(order, "attempt_timeout"), .lifetime_ms = number(order, "lifetime")};
  return sluice_job_submit(agent, &call, &options, info, error);
}

static int add_job(void* text, const sluice_job_entry* job) {
  const size_t used = strlen(text);
  snprintf((char*)text + used, 1000 - used, "%s:%llu,", job->key, (unsigned long long)job->size);
  return 0;
}

static void list_jobs(const Order* order) {
  char text[1000] = "";
  sluice_error error;
  if (sluice_job_list(agent, SLUICE_JOB_WAITING, field(order, "to"), add_job, text, &error))
    say_error("failed", field(order, "id"), &error);
  else begin("done", "id", field(order, "id")), put("text", text), end();
}

static void say_job_user(const Order* order) {
  char user[256];
  sluice_error error;
  if (sluice_job_user(agent, field(order, "of"), user, &error)) say_error("failed", field(order, "id"), &error);
  else begin("done", "id", field(order, "id")), put("user", *user ? user : NULL), end();
}

static void durable(const Order* order, const sluice_message* parent) {
  static const char* const states[] = {"", "waiting", "running", "done", "failed", "cancelled"};
  sluice_job_info info;
  sluice_message* result = NULL;
  sluice_error error;
  if (has(order, "op", "list")) return list_jobs(order);
  if (has(order, "op", "user")) return say_job_user(order);
  if (job_operation(order, parent, &info, &result, &error)) return say_error("failed", field(order, "id"), &error);
  if (result) return say_message("done", order, result), sluice_free(result);
  begin("done", "id", field(order, "id"));
  printf("\ttext=%s\tstate=%s\tattempt=%u\tto=%s\tdue=%llu\tends=%llu", info.id, states[info.state], info.attempt,
      info.to, (unsigned long long)info.due_ms, (unsigned long long)info.ends_ms);
  put("error", info.error.reason ? info.error.text : NULL);
  end();
}

static void* durable_alone(void* order) { return durable(order, NULL), NULL; }

static void checkpoint(const Order* order, const sluice_message* message) {
  const char* text = field(order, "text");
  sluice_message* found = NULL;
  sluice_error error;
  if (is(order, "retry_delay") ? sluice_job_set_retry_delay(message, number(order, "delay"), &error) :
      text ? sluice_job_save(message, text, strlen(text), &error) : sluice_job_load(message, &found, &error))
    say_error("failed", field(order, "id"), &error);
  else say_message("done", order, found), sluice_free(found);
}

// ---- Handlers.

// Returns NULL if nobody waits for the reply any longer. Without a message, it ignores cancellation.
static Order* next_order(const char* job, const sluice_message* message) {
  Order* order = NULL;
  pthread_mutex_lock(&mutex);
  while (!order && !sluice_is_cancelled(message)) {
    for (order = orders; order && (order->is_taken || !has(order, "job", job));) order = order->next;
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_nsec += 100000000;
    until.tv_sec += until.tv_nsec / 1000000000;
    until.tv_nsec %= 1000000000;
    if (order) order->is_taken = 1;
    else pthread_cond_timedwait(&added, &mutex, &until);
  }
  pthread_mutex_unlock(&mutex);
  return order;
}

static void say_begun(const char* job, const sluice_message* message) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  const long long left_ms = ((long long)message->deadline_ns - now.tv_sec * 1000000000LL - now.tv_nsec) / 1000000;
  begin("begun", "job", job);
  put("text", message->data);
  put_id("sender", message->from);
  put_caller(message);
  put_traceparent(message);
  put_attached(message);
  put("capability", message->capability);
  put("wants_reply", message->flags & SLUICE_ANSWER_WANTED ? "1" : NULL);
  printf("\ttype=%u\tpriority=%u", message->type, message->priority);
  sluice_job_attempt run;
  if (sluice_job_of(message, &run))
    printf("\tattempt=%s %u\ttoken=%llu", run.id, run.attempt, (unsigned long long)run.token);
  if (message->deadline_ns) printf("\ttime_left=%lld", left_ms);
  end();
}

static void handle(const char* job, const sluice_message* message) {
  say_begun(job, message);
  if (strncmp(job, "echo", 4) == 0) return (void)sluice_reply(agent, message, job, strlen(job), 0, NULL);
  uint32_t last = 0;
  const char* task = NULL;
  for (Order* order; (order = next_order(job, message)) != NULL;) {
    const char* text = field(order, "text");
    if (is(order, "reply")) {
      sluice_reply(agent, message, text, strlen(text), last, NULL);
      if (task && begin_call(order = next_order(task, NULL), message)) await_call(order);
      return;
    }
    if (is(order, "spawn")) {
      task = field(order, "task");
    } else if (is(order, "durable")) {
      durable(order, message);
    } else if (is(order, "part")) {
      sluice_reply(agent, message, text, strlen(text), SLUICE_PART, NULL);
      last = SLUICE_PART | SLUICE_LAST;
    } else if (is(order, "fail")) {
      return (void)sluice_fail(agent, message, (int32_t)number(order, "code"), text, strlen(text), NULL);
    } else if (is(order, "load") || is(order, "save") || is(order, "retry_delay")) {
      checkpoint(order, message);
    } else if (is(order, "oversize")) {
      static char huge[17 << 20];
      sluice_error error = {0};
      if (has(order, "text", "result")) return (void)sluice_reply(agent, message, huge, sizeof huge, 0, NULL);
      sluice_job_save(message, huge, sizeof huge, &error);
      return (void)sluice_fail(agent, message, 0, error.text, strlen(error.text), NULL);
    } else if (is(order, "block")) {
      begin("blocked", "job", job), end();
      for (;;) pause();
    } else if (begin_call(order, message)) {
      if (field(order, "aside")) in_thread(await_call, order);
      else if ((text = await_call(order)) && !sluice_is_cancelled(message))
        return (void)sluice_fail(agent, message, 0, text, strlen(text), NULL);
    }
  }
  begin("cancelled", "job", job), end();
  if (strncmp(job, "lingering", 9) == 0) next_order(job, NULL);
}

static void* run(void* unused) {
  sluice_error error;
  for (sluice_event event; sluice_next(agent, &event, -1) == 1; sluice_free(event.message)) {
    if (event.kind == SLUICE_EVENT_MESSAGE) {
      char* job = strndup(event.message->data, strcspn(event.message->data, " "));
      handle(job, event.message);
      free(job);
    } else if (event.kind == SLUICE_EVENT_WARNING || (event.kind == SLUICE_EVENT_ROUTER && event.error.reason)) {
      begin("warning", "text", sluice_error_text(&event.error)), end();
      if (sluice_registered(agent, &error) && !error.retryable) return say_error("ended", NULL, &error), unused;
    }
  }
  return begin("ended", "", NULL), end(), unused;
}

// ---- Orders.

static void* serve(void* given) {
  const Order* order = given;
  const char* capability = field(order, "capability");
  const char* callers[8];
  size_t count = 0;
  for (char* rest = field(order, "callers") ? strdup(field(order, "callers")) : NULL; rest;)
    callers[count++] = strsep(&rest, ",");
  sluice_error error;
  if (((count || !capability) && sluice_allow(agent, capability, count ? callers : NULL, count, &error)) ||
      sluice_limit(agent, capability, number(order, "parallel"), &error) ||
      (capability && sluice_serve(agent, capability, &error))) {
    return say_error("failed", field(order, "id"), &error), NULL;
  }
  return say_message("done", order, NULL), NULL;
}

static int want(const Order* order, sluice_error* error) {
  char text[500];
  const char *group = field(order, "group"), *selector = field(order, "selector");
  if (group) snprintf(text, sizeof text, "=%s=%s", group, selector), selector = text;
  return sluice_want(agent, &selector, 1, 0, error);
}

static int enqueue(sluice_record record, sluice_error* error) {
  for (const char* data = record.data; *data; data += record.data_size + (data[record.data_size] == ',')) {
    record.data = data;
    record.data_size = strcspn(data, ",");
    if (sluice_enqueue(agent, &record, error)) return -1;
  }
  uint64_t count;
  char text[24];
  if (sluice_flush(agent, 0, &count, error)) return -1;
  snprintf(text, sizeof text, "%llu", (unsigned long long)count);
  return begin("flushed", "text", text), end(), 0;
}

static int publish(const Order* order, sluice_error* error) {
  const char *json = field(order, "record"), *data = field(order, "data");
  const sluice_record record = {sizeof record, json, strlen(json), data, strlen(data), field(order, "traceparent"),
      field(order, "tracestate")};
  if (is(order, "enqueue")) return enqueue(record, error);
  sluice_recipients* found = NULL;
  const uint64_t id = sluice_begin_publish(agent, &record, 0, error);
  if (!id || sluice_await_publish(agent, id, &found, error)) return -1;
  return sluice_free_recipients(found), 0;
}

static void* want_or_publish(void* given) {
  const Order* order = given;
  sluice_error error;
  if ((is(order, "want") ? want : publish)(order, &error)) return say_error("failed", field(order, "id"), &error), NULL;
  return say_message("done", order, NULL), NULL;
}

static void take(Order* order) {
  if (is(order, "want") || is(order, "publish") || is(order, "enqueue")) in_thread(want_or_publish, order);
  if (is(order, "durable")) in_thread(durable_alone, order);
  if (is(order, "serve")) in_thread(serve, order);
  if (is(order, "call") && begin_call(order, NULL)) in_thread(await_call, order);
  if (is(order, "drain")) sluice_drain(agent);
  for (const Order* call = orders; call && is(order, "cancel"); call = call->next)
    if (is(call, "call") && has(call, "id", field(order, "id"))) sluice_cancel(agent, call->call);
  if (is(order, "about")) {
    uint8_t id[16];
    sluice_id(agent, id);
    const int is_registered = sluice_registered(agent, NULL) == 0;
    begin("done", "id", field(order, "id"));
    put("name", sluice_name(agent));
    put_id("agent", id);
    put("registered", is_registered ? "1" : NULL);
    end();
  }
}

int main(void) {
  const Order* first = read_order();
  const sluice_options options = {.size = sizeof options, .file = field(first, "file"), .token = field(first, "pass"),
      .routers = field(first, "routers"), .max_waiting = number(first, "max_waiting"), .open_timeout_ms = 60000};
  sluice_error error;
  if (sluice_open(&options, &agent, &error)) return say_error("failed", NULL, &error), 1;
  for (uint32_t i = 0; i < number(first, "threads"); ++i) in_thread(run, NULL);
  begin("opened", "", NULL), end();
  for (Order** last = &orders;; last = &(*last)->next) {
    Order* order = read_order();
    while (!encode_metadata(order)) order = read_order();
    if (!field(order, "job")) take(order);
    pthread_mutex_lock(&mutex);
    *last = order;
    pthread_cond_broadcast(&added);
    pthread_mutex_unlock(&mutex);
  }
}
