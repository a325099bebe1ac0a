require "rails"
require "action_controller/railtie"
require "active_record/railtie"

class Service < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.root = __dir__
  config.api_only = true
  config.cache_classes = true
  config.eager_load = true
  config.logger = ActiveSupport::Logger.new($stderr)
  routes.append { root "visits#create" }
end

Service.initialize!

class Visit < ActiveRecord::Base
end

class VisitsController < ActionController::API
  def create
    render json: Visit.create!
  end
end

run Service
