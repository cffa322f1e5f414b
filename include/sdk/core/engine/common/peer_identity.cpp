#include "sdk/core/engine/common/peer_identity.hpp"

#include <memory>
#include <string>
#include <utility>

#include "sdk/core/engine/common/call_context.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::agentlib {

PeerIdentity::PeerIdentity(std::string its_name, std::string its_user,
                           std::shared_ptr<const agent::PassClaims> claims, bool is_readable,
                           std::uint64_t until_s, PeerRelation relation)
    : sluice_caller{},
      name_(std::move(its_name)),
      user_(std::move(its_user)),
      pass_id_(agent::pass_id_text(claims->id)),
      claims_(std::move(claims)),
      until_s_(until_s),
      limits_calls_(agent::limits_calls(*claims_)),
      is_readable_(is_readable),
      relation_(relation) {
  name = name_.c_str();
  service = claims_->service.c_str();
  user = user_.empty() ? nullptr : user_.c_str();
  pass_id = pass_id_.c_str();
  tenant = claims_->tenant;
  if (is_of_own_tenant() && !user_.empty())
    signed_in_user_ = std::make_shared<const User>(claims_->service, user_, false);
}

}  // namespace sluice::agentlib
