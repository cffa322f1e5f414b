#include "sdk/core/session/credential_keeper.hpp"

#include "sluice/agent/hmac.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::agentlib {

CredentialKeeper::CredentialKeeper(const Identity& identity)
    : name_(identity.name),
      tenant_(identity.tenant),
      file_(identity.credential_file),
      current_{identity.token, identity.pass} {
  if (follows_file() || has_pass()) poll_ns_ = 0;
}

std::string CredentialKeeper::sign(const Envelope& envelope, std::string_view body,
                                   bool proven) const {
  const Credential& with = proven && other_ && !uses_fallback_ ? *other_ : current_;
  ProtobufWriter payload;
  payload.bytes(1, body);
  if (const auto secret = with.pass ? with.pass->secret : with.token) {
    // Unlike make_mac(), this also works while exit() frees libcrypto's state.
    const Sha256Digest mac = mac_of_request(HmacKey(*secret), envelope, body);
    payload.bytes(2, {reinterpret_cast<const char*>(mac.data()), mac.size()});
  }
  if (with.pass) {
    payload.bytes(3, with.pass->bytes);
    payload.bytes(4, agent::instance_of(with.pass->claims.service, name_));
  }
  return payload.take();
}

bool CredentialKeeper::read_file() {
  Identity read;
  Status ok = read_identity(read, file_.path());
  Credential found{read.token, std::move(read.pass)};
  if (ok && uses_fallback_ && found == current_) {  // the refused one was taken back
    other_.reset();
    uses_fallback_ = false;
    try_again_ns_ = UINT64_MAX;
  }
  if (ok && (found == current_ || (uses_fallback_ && found == other_))) return false;
  if (ok && found.pass) {
    ok = agent::check_holder(found.pass->claims, name_, tenant_);
  } else if (ok && (!found.token || (!read.name.empty() && read.name != name_))) {
    ok = fail(ErrorCode::kInvalidArgument, "it has no token or pass for " + name_);
  }
  if (!ok) {
    file_.set_problem(ok.error().message());
    return false;
  }
  begin_trial(std::move(found));
  return true;
}

Status CredentialKeeper::offer(agent::Pass pass) {
  if (auto ok = agent::check_holder(pass.claims, name_, tenant_); !ok) return ok;
  begin_trial({std::nullopt, std::move(pass)});
  is_offered_ = true;
  outcome_.reset();
  poll_ns_ = 0;
  return {};
}

void CredentialKeeper::begin_trial(Credential next) {
  // If two changes follow each other, the credential from before both is the one that works.
  if (!is_on_trial()) other_ = std::move(current_);
  current_ = std::move(next);
  uses_fallback_ = has_swapped_ = is_offered_ = false;
  try_again_ns_ = UINT64_MAX;
}

void CredentialKeeper::swap() {
  if (other_) std::swap(current_, *other_);
  uses_fallback_ = !uses_fallback_;
  try_again_ns_ = UINT64_MAX;
}

bool CredentialKeeper::poll(std::uint64_t now_ns, std::uint64_t epoch_s) {
  poll_ns_ = now_ns + kLookNs;
  if (file_.has_changed() && read_file()) return true;
  if (const auto problem = file_.pop_problem()) {
    warning_ =
        file_.path() + " has changed, but the agent keeps its earlier token or pass: " + *problem;
  }
  if (now_ns >= try_again_ns_) {
    swap();
    return true;
  }
  if (current_.pass && !is_on_trial() && now_ns >= warn_of_end_ns_ && !warning_) {
    if (auto text = agent::pass_warning(current_.pass->claims, epoch_s); !text.empty()) {
      warning_ = std::move(text);
      warn_of_end_ns_ = now_ns + kWarnAgainNs;
    }
  }
  return false;
}

void CredentialKeeper::accepted(bool is_of_previous_key, std::uint64_t now_ns) {
  has_swapped_ = false;
  if (std::exchange(is_offered_, false)) outcome_.emplace();
  if (is_on_trial()) {
    if (other_ != current_) warn_of_end_ns_ = warn_of_key_ns_ = 0;
    other_.reset();
  } else if (uses_fallback_ && try_again_ns_ == UINT64_MAX) {
    try_again_ns_ = now_ns + kTryAgainNs;
    warning_ = "the agent keeps its earlier token or pass instead of the one in " + file_.path() +
               ": " + std::exchange(refusal_, {});
  }
  if (is_of_previous_key && now_ns >= warn_of_key_ns_ && !warning_) {
    warning_ = agent::previous_key_warning(has_pass());
    warn_of_key_ns_ = now_ns + kWarnAgainNs;
  }
}

bool CredentialKeeper::refused(const Error& why) {
  if ((file_.has_changed() || file_.was_there()) && read_file()) return true;
  if (!other_) return false;
  if (std::exchange(is_offered_, false)) {
    current_ = std::move(*other_);
    other_.reset();
    outcome_.emplace(std::unexpected(why));
    return true;
  }
  if (!uses_fallback_) refusal_ = why.message();
  swap();
  return !std::exchange(has_swapped_, true);
}

}  // namespace sluice::agentlib
