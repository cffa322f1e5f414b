// This part of the C++17 interface decides which handler gets a message, and who may call it. One
// function is one handler: its caller lists also protect its capabilities that have no list.
// Programs include sluice/agent.hpp, and use nothing in this file directly. Only one thread may use
// it at a time.
#pragma once

#include <sluice/agent.h>
#include <sluice/agent_message.hpp>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

namespace sluice {
inline namespace agent_5 {
namespace agent_detail {

// Recognises copies of a function pointer, of std::ref(), and of a lambda whose captures can be
// compared bytewise. Of other callables, such as std::function, only the type is known.
class FunctionId {
 public:
  template <class Function>
  static FunctionId of([[maybe_unused]] const Function& function) {
    static char type;  // Its address identifies the type without RTTI.
    FunctionId id;
    id.type_ = &type;
    if constexpr (std::is_empty_v<Function>) {
      id.bytes_ = "empty";
    } else if constexpr (std::has_unique_object_representations_v<Function>) {
      id.bytes_.assign(reinterpret_cast<const char*>(std::addressof(function)), sizeof(Function));
#if defined(__GNUC__) && __GNUC__ >= 11 && !defined(__clang__)
    } else if constexpr (std::is_trivially_copyable_v<Function>) {
      Function copy = function;  // In gcc, the trait above excludes captured references.
      __builtin_clear_padding(std::addressof(copy));
      id.bytes_.assign(reinterpret_cast<const char*>(std::addressof(copy)), sizeof(Function));
#endif
    }
    return id;
  }

  // Returns false only if the two functions certainly differ.
  bool may_be(const FunctionId& other) const {
    return type_ == other.type_ && bytes_ == other.bytes_;
  }
  // Returns true only if the two functions are certainly the same.
  bool is(const FunctionId& other) const {
    return this == &other || (!bytes_.empty() && may_be(other));
  }

 private:
  const void* type_ = nullptr;
  std::string bytes_;  // This is empty if values of the type cannot be compared.
};

// The capability "" stands for messages that name none.
class HandlerTable {
 public:
  using Callers = std::vector<std::string>;
  struct Found {
    std::shared_ptr<AnyHandler> handler;
    bool admits = true;  // The message's sender is on all caller lists that apply.
  };

  void add(sluice_agent* agent, const std::string& capability, std::shared_ptr<AnyHandler> handler,
           FunctionId function) {
    offers_[capability] = {std::move(handler), std::move(function)};
    update(agent);
  }
  void allow(sluice_agent* agent, const std::string& capability, Callers callers) {
    sluice_error error;
    if (!set_list(agent, capability, patterns_of(callers), &error)) throw Error(error);
    callers_[capability] = std::move(callers);
    update(agent);
  }

  // The library enforces one list for each capability. This checks all of them, including a list
  // that another thread has added since the message was fetched.
  Found find(sluice_agent* agent, const sluice_message& message) const {
    auto at = routes_.find(message.capability == nullptr ? "" : message.capability);
    if (at == routes_.end() && has_one_handler_) at = routes_.find("");
    if (at == routes_.end()) return {};
    const Route& route = at->second;
    const auto admits = [&](const Patterns& list) {
      return sluice_caller_matches(agent, sluice_caller_of(&message), list.data(), list.size()) ==
             1;
    };
    return {route.handler, std::all_of(route.lists.begin(), route.lists.end(), admits)};
  }

 private:
  using Patterns = std::vector<const char*>;  // These point into callers_.
  struct Offer {
    std::shared_ptr<AnyHandler> handler;
    FunctionId function;
  };
  using NamedOffer = std::pair<const std::string, Offer>;
  struct Route {
    std::shared_ptr<AnyHandler> handler;
    std::vector<Patterns> lists;  // A caller must be on each of them.
  };

  static bool is_label(const std::string& name) { return name.find(':') != std::string::npos; }
  // A label is assumed to belong to a capability whose function cannot be told apart from its own.
  static bool shares_function(const NamedOffer& one, const NamedOffer& other) {
    return is_label(one.first) && !is_label(other.first)
               ? one.second.function.may_be(other.second.function)
               : one.second.function.is(other.second.function);
  }
  static Patterns patterns_of(const Callers& callers) {
    Patterns patterns;
    for (const std::string& pattern : callers)
      patterns.push_back(pattern.c_str());
    return patterns;
  }
  static const char* name_or_null(const std::string& name) {
    return name.empty() ? nullptr : name.c_str();
  }
  static bool set_list(sluice_agent* agent, const std::string& capability, Patterns list,
                       sluice_error* error) {
    list.push_back(nullptr);  // An empty list is an error, and must not look like a missing one.
    return sluice_allow(agent, name_or_null(capability), list.data(), list.size() - 1, error) == 0;
  }

  // Returns the default list and the lists of the offer's function. A path such as "shop/prices" is
  // not a label, so a function may serve it publicly beside restricted capabilities.
  std::vector<Patterns> inherited_lists(const std::string& address, const NamedOffer& offer) const {
    const bool is_path = address.find('/') != std::string::npos && !is_label(address);
    std::vector<Patterns> lists;
    for (const auto& [name, callers] : callers_) {
      const auto other = offers_.find(name);
      if (name.empty() || (!is_path && other != offers_.end() && shares_function(offer, *other)))
        lists.push_back(patterns_of(callers));
    }
    return lists;
  }

  // Returns nullptr unless all offers have the same function.
  const NamedOffer* only_handler() const {
    if (offers_.empty()) return nullptr;
    auto first = std::find_if(offers_.begin(), offers_.end(),
                              [](const auto& one) { return !is_label(one.first); });
    if (first == offers_.end()) first = offers_.begin();
    for (const NamedOffer& offer : offers_)
      if (!shares_function(offer, *first)) return nullptr;
    return &*first;
  }

  // Computes the handler and the caller lists of every capability again.
  void update(sluice_agent* agent) {
    routes_.clear();
    bool has_public = false;
    for (const NamedOffer& offer : offers_) {
      const auto own = callers_.find(offer.first);
      auto lists = own == callers_.end() ? inherited_lists(offer.first, offer)
                                         : std::vector<Patterns>{patterns_of(own->second)};
      has_public = has_public || lists.empty();
      routes_[offer.first] = {offer.second.handler, std::move(lists)};
    }
    const NamedOffer* only = only_handler();
    has_one_handler_ = only != nullptr;
    routes_.emplace(
        "", only != nullptr ? Route{only->second.handler, inherited_lists("", *only)} : Route{});
    if (!callers_.empty()) announce_inherited(agent, has_public);
  }

  // Gives the library one inherited list for each capability without its own. That can fail only
  // for an invalid name, which serve() reports.
  void announce_inherited(sluice_agent* agent, bool has_public) {
    for (const auto& [name, route] : routes_) {
      if (callers_.count(name) != 0) continue;
      // The library would also apply the list for "" to the public capabilities.
      if (!route.lists.empty() && !(name.empty() && has_public)) {
        if (set_list(agent, name, route.lists.front(), nullptr)) announced_.insert(name);
      } else if (announced_.erase(name) != 0 || name.empty()) {
        sluice_allow(agent, name_or_null(name), nullptr, 0, nullptr);
      }
    }
  }

  std::map<std::string, Offer> offers_;
  std::map<std::string, Callers> callers_;
  std::map<std::string, Route> routes_;  // update() derives these from the two maps above.
  std::set<std::string> announced_;      // The library has an inherited list for these.
  bool has_one_handler_ = false;
};

}  // namespace agent_detail
}  // namespace agent_5
}  // namespace sluice
