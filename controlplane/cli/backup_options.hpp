// The arguments and options of the commands that carry a router's data to another place: backups,
// and tenants in a join token. A part of the table in commands.cpp. Constant data; any thread.
#pragma once

#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

inline constexpr Parameter kNewBackupFile[] = {
    {"FILE", Kind::kFile,
     "backup file to create, a pipe, or - for standard output; the file contains keys, so only its "
     "owner can read it"}};
inline constexpr Option kBackupOptions[] = {
    {"replace", "", Form::kFlag, Kind::kText,
     "replace a file of this name, once the new backup is complete"}};
inline constexpr Parameter kBackupFile[] = {
    {"FILE", Kind::kFile, "backup file from 'sluice backup', a pipe, or - for standard input"}};
inline constexpr Option kRestoreRouterOptions[] = {
    {"replace", "", Form::kFlag, Kind::kText,
     "replace the store and any files that differ; each original is kept as NAME.old-1, or with "
     "the next free number"},
    {"dry-run", "", Form::kFlag, Kind::kText,
     "check the backup and its configuration, and show where its files would go; change nothing"},
    {"token-file", "FILE", Form::kValue, Kind::kFile,
     "use the cluster's keys from this join token, if they were rotated after the backup; - for "
     "standard input"}};

inline constexpr Parameter kBackupFolder[] = {
    {"DIRECTORY", Kind::kFile,
     "new directory for the backup; its parent directory must exist; on the store's file system, "
     "most files are hard-linked instead of copied"}};
inline constexpr Parameter kBackup[] = {{"BACKUP", Kind::kFile, "directory of the backup"}};
inline constexpr Option kRestoreOptions[] = {
    {"directory", "DIRECTORY", Form::kValue, Kind::kFile,
     "directory to restore the store to; default: store.directory in the configuration"},
    {"replace", "", Form::kFlag, Kind::kText,
     "replace an existing store; the old store is kept as DIRECTORY.old-1, or with the next free "
     "number"}};

inline constexpr Parameter kExportFile[] = {
    {"FILE", Kind::kFile, "export file from 'sluice store export'; - for standard input"}};
inline constexpr Option kImportTenantOptions[] = {
    {"tenant", "N", Form::kRequired, Kind::kTenant,
     "tenant of this router to import the data into"},
    {"from-tenant", "N", Form::kValue, Kind::kTenant,
     "tenant that the data was exported from; default: the same as --tenant"}};

inline constexpr Option kJoinTokenOptions[] = {
    {"tenants", "", Form::kFlag, Kind::kText,
     "include all tenants and their keys, for 'sluice cluster join' to import; send such a token "
     "through a pipe, and do not store it"}};
inline constexpr Option kReplaceTenants{"replace-tenants", "", Form::kFlag, Kind::kText,
                                        "replace local tenants with the token's tenants if they "
                                        "have the same number or name but different keys"};

}  // namespace sluice::cli
