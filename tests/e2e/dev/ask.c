// Sends a line of standard input to @dev/echo, and prints the reply. It has no options at all.
#include <sluice/agent.h>
#include <stdio.h>

int main(void) {
  char text[100];
  const size_t size = fread(text, 1, sizeof text, stdin);
  const sluice_options options = {.size = sizeof options};
  sluice_agent* agent;
  sluice_error error;
  sluice_message* reply;
  if (sluice_open(&options, &agent, &error) ||
      sluice_request(agent, "@dev/echo", text, size, 30000, &reply, &error)) {
    return fprintf(stderr, "%s\n", error.text), 1;
  }
  puts(reply->data);
  sluice_free(reply);
  sluice_close(agent);
}
