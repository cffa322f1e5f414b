/* The C interface for a call's metadata and for the user on whose behalf it is made. Any thread may
 * call these functions. To send both, set the fields `metadata` and `for_user` of sluice_call:
 *
 *   char metadata[SLUICE_METADATA_BYTES] = "";
 *   sluice_metadata_set(metadata, "request", "7", &error);
 *   call.metadata = metadata, call.flags |= SLUICE_METADATA;
 *   call.for_user = "acme/prod/people/ann", call.flags |= SLUICE_FOR_USER;
 */
#ifndef SLUICE_AGENT_METADATA_H
#define SLUICE_AGENT_METADATA_H

#include <sluice/agent.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Metadata is W3C Baggage without properties, and has at most 64 entries and 8192 bytes.
 *
 * A request, a one-way message or a job with SLUICE_NESTED inherits the metadata and the user of
 * its parent, until the parent gets its last reply or sluice_done(). SLUICE_METADATA and
 * SLUICE_FOR_USER each replace the inherited value, and NULL or "" then means none. A call fails
 * with SLUICE_INVALID if it sets a malformed value, is a post, or if the agent does not encrypt. It
 * fails with SLUICE_DENIED if the agent's pass does not cover `for_user`. An inherited user whom
 * the pass does not cover is omitted. */
enum { SLUICE_METADATA_BYTES = 8193 }; /* This includes the zero byte. */

/* The user on whose behalf a call is made. Later releases may add fields. */
typedef struct sluice_user {
  const char* name;     /* such as "ann" */
  const char* service;  /* organisation/namespace/service, under which the user has signed in */
  const char* for_user; /* SERVICE/NAME, as in sluice_call */
  const char* header;   /* the same, encoded as the value of the HTTP header Sluice-For-User */
  uint32_t delegated;   /* 1: the caller acts for the user; 0: the caller is the user */
  uint32_t reserved;
} sluice_user;

/* Adds an entry to encoded metadata, or replaces the value of its key. The key is an HTTP token,
 * and the value is UTF-8. After an error, `metadata` is unchanged. */
SLUICE_API int sluice_metadata_set(char metadata[SLUICE_METADATA_BYTES], const char* key,
                                   const char* value, sluice_error* error);

/* The results of the following four functions are valid until the message is freed. Of a streamed
 * message, only the first part has metadata and a delegated user. */

/* Returns the encoded metadata, or "". Nothing verifies its content. */
SLUICE_API const char* sluice_metadata(const sluice_message* message);
/* Returns the key of the entry with this index, counted from 0, or NULL after the last entry. */
SLUICE_API const char* sluice_metadata_key(const sluice_message* message, size_t index);
/* Returns the decoded value of a key, or NULL if the message does not have the key. */
SLUICE_API const char* sluice_metadata_value(const sluice_message* message, const char* key);
/* Returns the user if the caller belongs to this agent's tenant, and either is a signed-in user or
 * has named a user whom its pass covers. Otherwise it returns NULL, for which a handler must grant
 * nothing. */
SLUICE_API const sluice_user* sluice_user_of(const sluice_message* message);

/* Gives a request from sluice_test_message() this encoded metadata. */
SLUICE_API int sluice_test_set_metadata(sluice_message* message, const char* metadata,
                                        sluice_error* error);
/* Gives such a request a delegated user, as SERVICE/NAME. For a signed-in user, pass `user` to
 * sluice_test_set_caller() instead. */
SLUICE_API int sluice_test_set_user(sluice_message* message, const char* for_user,
                                    sluice_error* error);

#ifdef __cplusplus
}
#endif
#endif
