// The options of the commands that act as an agent: ask, ping, send, listen and selector publish. A
// part of the command table (commands.cpp), which alone includes it. Plain constants; any thread.
#pragma once

#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

inline constexpr Option kOwnFile{
    "file", "FILE", Form::kValue, Kind::kFile,
    "credentials file of the agent to act as, from 'sluice agent token' or 'sluice pass create'; "
    "other options override its settings"};
inline constexpr Option kRouter{
    "router", "ADDRESS", Form::kRepeated, Kind::kAnyRouter,
    "address or host name of a router (default UDP port: 7600), or the path of a local port; if "
    "given several times, the next router takes over when one fails; default: the routers in "
    "--file, or the environment variable SLUICE_ROUTERS"};
inline constexpr Option kName{"name", "NAME", Form::kValue, Kind::kAgentName,
                              "name of the agent to act as"};
inline constexpr Option kOwnId{"id", "ID", Form::kValue, Kind::kId,
                               "id of the agent to act as, if it has no name"};
inline constexpr Option kOwnTenant{
    "tenant", "N", Form::kValue, Kind::kTenant,
    "tenant of the agent; default: the tenant in --file or in the pass"};
inline constexpr Option kToken{
    "token", "HEX", Form::kValue, Kind::kToken,
    "token of the agent; other users of this machine may see it, so prefer --token-file"};
inline constexpr Option kTokenFile{
    "token-file", "FILE", Form::kValue, Kind::kFile,
    "file that contains the agent's token or pass, as printed by 'sluice agent token' or 'sluice "
    "pass create'; default: the pass in the environment variable SLUICE_PASS"};
inline constexpr Option kLocal{"local", "ADDRESS", Form::kValue, Kind::kText,
                               "bind to this address, with or without UDP port"};
inline constexpr Option kOffer{"offer", "NAME", Form::kRepeated, Kind::kCapability,
                               "capability to register; may be given several times"};
inline constexpr Option kRegister{"register", "", Form::kFlag, Kind::kText,
                                  "register with the router first (the default)"};
inline constexpr Option kNoRegister{"no-register", "", Form::kFlag, Kind::kText,
                                    "do not register; the agent is already defined on the router"};
inline constexpr Option kCapability{"capability", "", Form::kFlag, Kind::kText,
                                    "the destination is a capability; send to one of its replicas"};
inline constexpr Option kAllMembers{"all-members", "", Form::kFlag, Kind::kText,
                                    "the destination is a capability; send to all of its replicas"};

inline constexpr Option kPayload{"data", "TEXT", Form::kValue, Kind::kAnyText,
                                 "payload of the message, or @FILE to read it from a file"};
inline constexpr Option kLiteralPayload{"text", "TEXT", Form::kValue, Kind::kAnyText,
                                        "like --data, but a leading @ is part of the payload"};
inline constexpr Option kMetadata{
    "metadata", "KEY=VALUE", Form::kRepeated, Kind::kAnyText,
    "metadata entry, which the handler and its nested calls receive; needs encryption; may be "
    "given several times"};
inline constexpr Option kForUser{
    "for-user", "USER", Form::kValue, Kind::kText,
    "act for this user, such as acme/prod/people/ann; needs encryption, and a pass whose "
    "--act-for names the user's service"};

inline constexpr Parameter kAskParameters[] = {
    {"DESTINATION", Kind::kCallee,
     "name or id of an agent, or @ followed by a capability for any agent that offers it"}};
inline constexpr Option kAskOptions[] = {
    {"file", "FILE", Form::kValue, Kind::kFile,
     "credentials file of the agent to act as, from 'sluice agent token' or 'sluice pass create'; "
     "default: the environment variables SLUICE_PASS and SLUICE_ROUTERS"},
    {"data", "TEXT", Form::kValue, Kind::kAnyText,
     "request payload, or @FILE to read it from a file; default: standard input"},
    {"timeout", "SECONDS", Form::kValue, Kind::kDuration,
     "give up after this time; default: wait as long as the other agent is working on the "
     "request"},
    {"priority", "N", Form::kValue, Kind::kClass,
     "0 to 7; a replica serves queued requests with a higher priority first", "3"},
    {"wait", "SECONDS", Form::kValue, Kind::kDuration,
     "how long to wait for the agent, or the first replica of the capability, to register", "2"},
    kMetadata,
    kForUser,
    {"traceparent", "TEXT", Form::kValue, Kind::kAnyText,
     "W3C traceparent value to send with the request; an invalid value is ignored"},
    {"trace", "", Form::kFlag, Kind::kText,
     "trace the first datagrams of the request; 'sluice trace --recent' lists them"}};
inline constexpr Option kPingOptions[] = {
    kOwnFile,
    kRouter,
    kName,
    kOwnId,
    kOwnTenant,
    kToken,
    kTokenFile,
    kLocal,
    kOffer,
    kRegister,
    kNoRegister,
    kCapability,
    {"route", "", Form::kFlag, Kind::kText,
     "show the routers on the path, and the round-trip time to each; --count sets the number of "
     "pings for each router (default: 3)"},
    {"count", "N", Form::kValue, Kind::kCount,
     "stop after this many pings; default: continue until Ctrl-C"},
    {"interval", "SECONDS", Form::kValue, Kind::kDuration, "time between two pings", "1"},
    {"size", "BYTES", Form::kValue, Kind::kSize, "size of the payload", "0"},
    {"timeout", "SECONDS", Form::kValue, Kind::kDuration, "how long to wait for an answer", "2"}};
inline constexpr Option kSendOptions[] = {
    kOwnFile,
    kRouter,
    kName,
    kOwnId,
    kOwnTenant,
    kToken,
    kTokenFile,
    kLocal,
    kOffer,
    kRegister,
    kNoRegister,
    kCapability,
    kAllMembers,
    {"count", "N", Form::kValue, Kind::kCount, "number of messages", "1"},
    {"rate", "PER-SECOND", Form::kValue, Kind::kRate, "messages per second; 0: as fast as possible",
     "0"},
    {"size", "BYTES", Form::kValue, Kind::kSize,
     "size of the payload; if given, --data is cut or padded to this size", "64"},
    kPayload,
    kLiteralPayload,
    kMetadata,
    kForUser,
    {"class", "0-7", Form::kValue, Kind::kClass, "traffic class, 7 is the highest", "3"},
    {"lifetime", "SECONDS", Form::kValue, Kind::kDuration,
     "time after which a message is no longer delivered; rounded up to a power of two in ms; 0: no "
     "limit",
     "0"},
    {"key", "NUMBER", Form::kValue, Kind::kNumber,
     "routing key: with policy hash or range, it determines which replica of a capability gets the "
     "message; default: derived from the sender's id"},
    {"tag", "NUMBER", Form::kValue, Kind::kNumber, "the application's message type", "0"},
    {"trace", "", Form::kFlag, Kind::kText,
     "record the path of the first message at each router that it passes, and print the command "
     "that shows the records"},
    {"notify", "", Form::kFlag, Kind::kText,
     "request notices about undeliverable messages, and wait up to 1 s for them; if one arrives, "
     "the exit status is 1"},
    {"wait-notices", "SECONDS", Form::kValue, Kind::kDuration,
     "like --notify, but wait this long for notices after the last message"}};
inline constexpr Option kPublishOptions[] = {{"record", "FILE", Form::kRequired, Kind::kFile,
                                              "JSON object; use /dev/stdin to read it from a pipe"},
                                             kOwnFile,
                                             kRouter,
                                             kName,
                                             kOwnId,
                                             kOwnTenant,
                                             kToken,
                                             kTokenFile,
                                             kLocal,
                                             kRegister,
                                             kNoRegister,
                                             kPayload,
                                             kLiteralPayload};
inline constexpr Option kListenOptions[] = {
    kOwnFile,
    kRouter,
    kName,
    kOwnId,
    kOwnTenant,
    kToken,
    kTokenFile,
    kLocal,
    {"capability", "NAME", Form::kRepeated, Kind::kCapability,
     "capability to register; may be given several times"},
    {"want", "SELECTOR", Form::kRepeated, Kind::kText,
     "selector to subscribe to, such as order.customer=4711; may be given several times"},
    kRegister,
    kNoRegister,
    {"count", "N", Form::kValue, Kind::kCount, "stop after this many messages"},
    {"timeout", "SECONDS", Form::kValue, Kind::kDuration, "stop after this time"},
    {"no-answer", "", Form::kFlag, Kind::kText,
     "do not acknowledge or answer messages from SDK agents; only count their datagrams"},
    {"show", "", Form::kFlag, Kind::kText, "print each message, with its user and metadata"}};

}  // namespace sluice::cli
